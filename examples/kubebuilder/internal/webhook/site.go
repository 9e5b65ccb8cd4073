// Package webhook defaults, validates and converts Sites.
package webhook

import (
	"cmp"
	"context"
	"errors"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	v1 "example.com/sites/api/v1"
)

const mostReplicas = 10

// Setup adds all three webhooks to the manager. The scheme provides the conversion.
func Setup(manager ctrl.Manager) error {
	return ctrl.NewWebhookManagedBy(manager, &v1.Site{}).WithDefaulter(rules{}).WithValidator(rules{}).Complete()
}

type rules struct{}

func (rules) Default(_ context.Context, site *v1.Site) error {
	site.Spec.Image = cmp.Or(site.Spec.Image, "nginx:1.29")
	site.Spec.Replicas = cmp.Or(site.Spec.Replicas, 1)
	return nil
}

func (rules) ValidateCreate(_ context.Context, site *v1.Site) (admission.Warnings, error) {
	if site.Spec.Replicas > mostReplicas {
		return nil, errors.New("a Site has at most 10 replicas")
	}
	return nil, nil
}

func (r rules) ValidateUpdate(ctx context.Context, _, site *v1.Site) (admission.Warnings, error) {
	return r.ValidateCreate(ctx, site)
}

func (rules) ValidateDelete(context.Context, *v1.Site) (admission.Warnings, error) {
	return nil, nil
}
