package controller

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	v1 "example.com/sites/api/v1"
)

const (
	siteLabel      = "web.example.com/site"
	namespaceLabel = "web.example.com/namespace"
	logLabel       = "web.example.com/log-of"
)

func named(site *v1.Site, suffix string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: site.Namespace, Name: site.Name + suffix}
}

// ensure creates or updates an object that the Site owns. It returns whether it has written.
func (r *reconciler) ensure(ctx context.Context, site *v1.Site, child client.Object, fill func()) (bool, error) {
	result, err := ctrl.CreateOrUpdate(ctx, r.Client, child, func() error {
		fill()
		return ctrl.SetControllerReference(site, child, r.Scheme())
	})
	return result != controllerutil.OperationResultNone, err
}

// ensurePasswords gives the server and its client the same password.
func (r *reconciler) ensurePasswords(ctx context.Context, site *v1.Site) error {
	fresh := []byte(rand.Text())
	ofServer := &corev1.Secret{ObjectMeta: named(site, "-server")}
	_, err := r.ensure(ctx, site, ofServer, func() {
		if ofServer.Data == nil {
			ofServer.Data = map[string][]byte{"password": fresh}
		}
	})
	if err != nil {
		return err
	}
	ofClient := &corev1.Secret{ObjectMeta: named(site, "-client")}
	_, err = r.ensure(ctx, site, ofClient, func() {
		if r.bug != TwoPasswords {
			ofClient.Data = ofServer.Data
		} else if ofClient.Data == nil {
			ofClient.Data = map[string][]byte{"password": fresh}
		}
	})
	return err
}

// ensureLog creates one ConfigMap with a generated name.
func (r *reconciler) ensureLog(ctx context.Context, site *v1.Site) error {
	reader := r.live
	if r.bug == TrustedCache {
		reader = r.Client
	}
	labels := map[string]string{logLabel: string(site.UID)}
	logs := &corev1.ConfigMapList{}
	if err := reader.List(ctx, logs, client.MatchingLabels(labels)); err != nil || len(logs.Items) > 0 {
		return err
	}
	log := &corev1.ConfigMap{Namespace: site.Namespace, GenerateName: site.Name + "-log-", Labels: labels}
	if err := ctrl.SetControllerReference(site, log, r.Scheme()); err != nil {
		return err
	}
	return r.Create(ctx, log)
}

// ensureServer writes the settings, and a Deployment whose pods restart when those change.
func (r *reconciler) ensureServer(ctx context.Context, site *v1.Site) error {
	settings := &corev1.ConfigMap{ObjectMeta: named(site, "")}
	hasChanged, err := r.ensure(ctx, site, settings, func() {
		settings.Data = map[string]string{"TITLE": site.Spec.Title}
	})
	if err != nil {
		return err
	}
	server := &appsv1.Deployment{ObjectMeta: named(site, "")}
	_, err = r.ensure(ctx, site, server, func() {
		template := &server.Spec.Template
		if server.Spec.Selector == nil {
			template.Labels = map[string]string{siteLabel: site.Name}
			server.Spec.Selector = &metav1.LabelSelector{MatchLabels: template.Labels}
			variables := []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{Name: settings.Name}}}
			template.Spec.Containers = []corev1.Container{{Name: "server", EnvFrom: variables}}
		}
		server.Spec.Replicas = new(site.Spec.Replicas)
		template.Spec.Containers[0].Image = site.Spec.Image
		if r.bug != LostRestart {
			checksum := sha256.Sum256([]byte(site.Spec.Title))
			template.Annotations = map[string]string{"checksum": fmt.Sprintf("%x", checksum)}
		} else if hasChanged || template.Annotations == nil {
			template.Annotations = map[string]string{"restartedAt": time.Now().Format(time.RFC3339Nano)}
		}
	})
	return err
}

func (r *reconciler) ensureService(ctx context.Context, site *v1.Site) error {
	service := &corev1.Service{ObjectMeta: named(site, "")}
	_, err := r.ensure(ctx, site, service, func() {
		service.Spec.Selector = map[string]string{siteLabel: site.Name}
		service.Spec.Ports = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(80), Protocol: "TCP"}}
	})
	return err
}

// listingOf names the public entry of a Site. It is in another namespace, so it can have no owner.
func listingOf(site *v1.Site) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "kube-public", Name: site.Namespace + "." + site.Name}
}

func siteOfListing(_ context.Context, listing client.Object) []ctrl.Request {
	labels := listing.GetLabels()
	if labels[namespaceLabel] == "" {
		return nil
	}
	return []ctrl.Request{{Namespace: labels[namespaceLabel], Name: labels[siteLabel]}}
}

func (r *reconciler) ensureListing(ctx context.Context, site *v1.Site) error {
	listing := listingOf(site)
	_, err := ctrl.CreateOrUpdate(ctx, r.Client, listing, func() error {
		listing.Labels = map[string]string{namespaceLabel: site.Namespace, siteLabel: site.Name}
		listing.Data = map[string]string{"title": site.Spec.Title}
		return nil
	})
	return err
}

func (r *reconciler) deleteListing(ctx context.Context, site *v1.Site) error {
	return client.IgnoreNotFound(r.Delete(ctx, listingOf(site)))
}
