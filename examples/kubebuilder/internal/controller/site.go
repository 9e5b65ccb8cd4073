// Package controller reconciles Sites.
package controller

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	v1 "example.com/sites/api/v1"
)

const finalizer = "web.example.com/listing"

type reconciler struct {
	client.Client
	// live reads from the API server, and not from the cache.
	live client.Reader
	bug  Bug
}

// Setup adds the controller to the manager. Without a bug, it is correct.
func Setup(manager ctrl.Manager, bug Bug) error {
	builder := ctrl.NewControllerManagedBy(manager).
		For(&v1.Site{}).
		Owns(&appsv1.Deployment{}).
		Owns(&corev1.ConfigMap{}).
		Owns(&corev1.Secret{}).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(siteOfListing))
	if bug != MissingOwns {
		builder = builder.Owns(&corev1.Service{})
	}
	return builder.Complete(&reconciler{Client: manager.GetClient(), live: manager.GetAPIReader(), bug: bug})
}

func (r *reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	site := &v1.Site{}
	// With an outdated Site, the reconciler would create the listing again after the clean-up.
	if err := r.live.Get(ctx, request.NamespacedName, site); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if site.DeletionTimestamp != nil {
		return ctrl.Result{}, r.finalize(ctx, site)
	}
	if r.bug == EarlyStatus && site.Status.ObservedGeneration == site.Generation {
		return ctrl.Result{}, nil
	}
	steps := []step{r.addFinalizer, r.ensurePasswords, r.ensureLog, r.ensureServer, r.ensureService, r.ensureListing}
	if r.bug == EarlyStatus {
		return ctrl.Result{}, run(ctx, site, append([]step{r.reportReady}, steps...)...)
	}
	return ctrl.Result{}, run(ctx, site, append(steps, r.reportReady)...)
}

type step func(context.Context, *v1.Site) error

func run(ctx context.Context, site *v1.Site, steps ...step) error {
	for _, step := range steps {
		if err := step(ctx, site); err != nil {
			return err
		}
	}
	return nil
}

func (r *reconciler) finalize(ctx context.Context, site *v1.Site) error {
	if r.bug == EarlyRelease {
		return run(ctx, site, r.removeFinalizer, r.deleteListing)
	}
	return run(ctx, site, r.deleteListing, r.removeFinalizer)
}

func (r *reconciler) addFinalizer(ctx context.Context, site *v1.Site) error {
	if !controllerutil.AddFinalizer(site, finalizer) {
		return nil
	}
	return r.Update(ctx, site)
}

func (r *reconciler) removeFinalizer(ctx context.Context, site *v1.Site) error {
	if !controllerutil.RemoveFinalizer(site, finalizer) {
		return nil
	}
	return r.Update(ctx, site)
}

func (r *reconciler) reportReady(ctx context.Context, site *v1.Site) error {
	if site.Status.ObservedGeneration == site.Generation {
		return nil
	}
	site.Status.ObservedGeneration = site.Generation
	ready := metav1.Condition{Type: "Ready", Status: metav1.ConditionTrue, Reason: "Reconciled"}
	meta.SetStatusCondition(&site.Status.Conditions, ready)
	return r.Status().Update(ctx, site)
}
