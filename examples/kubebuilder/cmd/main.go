// The operator of Sites. Without --bug, it is correct.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	metrics "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	server "sigs.k8s.io/controller-runtime/pkg/webhook"

	v1 "example.com/sites/api/v1"
	"example.com/sites/api/v1beta1"
	"example.com/sites/internal/controller"
	"example.com/sites/internal/webhook"
)

func main() {
	bug := flag.String("bug", "", fmt.Sprintf("plant one of %v", controller.Bugs))
	host := flag.String("webhook-host", "127.0.0.1", "the address on which the webhooks listen")
	flag.Parse()
	ctrl.SetLogger(zap.New(zap.UseDevMode(true)))
	if err := run(controller.Bug(*bug), *host); err != nil {
		ctrl.Log.Error(err, "the operator has failed")
		os.Exit(1)
	}
}

func run(bug controller.Bug, host string) error {
	if bug != "" && !slices.Contains(controller.Bugs, bug) {
		return fmt.Errorf("there is no bug %q (expected one of %v)", bug, controller.Bugs)
	}
	if err := errors.Join(v1.AddToScheme(scheme.Scheme), v1beta1.AddToScheme(scheme.Scheme)); err != nil {
		return err
	}
	manager, err := ctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{
		Metrics:       metrics.Options{BindAddress: "0"},
		WebhookServer: server.NewServer(server.Options{Host: host}),
	})
	if err != nil {
		return err
	}
	if err := errors.Join(controller.Setup(manager, bug), webhook.Setup(manager)); err != nil {
		return err
	}
	return manager.Start(ctrl.SetupSignalHandler())
}
