package controller_test

import (
	"context"
	"errors"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	server "sigs.k8s.io/controller-runtime/pkg/webhook"

	v1 "example.com/sites/api/v1"
	"example.com/sites/api/v1beta1"
	"example.com/sites/internal/controller"
	"example.com/sites/internal/webhook"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	var last error
	_ = wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		last = attempt()
		return last == nil, nil
	})
	must(t, last)
}

// start runs the operator against envtest, and returns a client without a cache.
func start(t *testing.T) client.Client {
	ctrl.SetLogger(zap.New())
	must(t, errors.Join(v1.AddToScheme(scheme.Scheme), v1beta1.AddToScheme(scheme.Scheme)))
	environment := &envtest.Environment{
		CRDDirectoryPaths:     []string{"../../config/crd/sites.yaml"},
		WebhookInstallOptions: envtest.WebhookInstallOptions{Paths: []string{"../../config/webhook/manifests.yaml"}},
	}
	config, err := environment.Start()
	must(t, err)
	t.Cleanup(func() { must(t, environment.Stop()) })

	local := environment.WebhookInstallOptions
	webhooks := server.Options{Host: local.LocalServingHost, Port: local.LocalServingPort, CertDir: local.LocalServingCertDir}
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Metrics:       metrics.Options{BindAddress: "0"},
		WebhookServer: server.NewServer(webhooks),
	})
	must(t, err)
	must(t, errors.Join(controller.Setup(manager, ""), webhook.Setup(manager)))
	ended := make(chan error)
	go func() { ended <- manager.Start(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })

	direct, err := client.New(config, client.Options{})
	must(t, err)
	return direct
}

func TestAnOldSiteGetsADeployment(t *testing.T) {
	cluster := start(t)
	site := &v1beta1.Site{Namespace: "default", Name: "blog", Spec: v1beta1.SiteSpec{Title: "Blog", Size: 3}}
	eventually(t, func() error { return cluster.Create(t.Context(), site) })

	deployment := &appsv1.Deployment{}
	eventually(t, func() error { return cluster.Get(t.Context(), client.ObjectKeyFromObject(site), deployment) })
	image := deployment.Spec.Template.Spec.Containers[0].Image
	if *deployment.Spec.Replicas != 3 || image != "nginx:1.29" {
		t.Errorf("the Deployment has %d replicas of %s", *deployment.Spec.Replicas, image)
	}

	large := &v1.Site{Namespace: "default", Name: "large", Spec: v1.SiteSpec{Title: "Large", Replicas: 11}}
	if cluster.Create(t.Context(), large) == nil {
		t.Error("a Site with 11 replicas is admitted")
	}
}
