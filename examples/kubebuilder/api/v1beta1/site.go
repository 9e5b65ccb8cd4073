// Package v1beta1 has the old version of the kind Site, in which the replicas are called size.
package v1beta1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/conversion"

	v1 "example.com/sites/api/v1"
)

// AddToScheme registers these types.
func AddToScheme(scheme *runtime.Scheme) error {
	version := schema.GroupVersion{Group: v1.GroupVersion.Group, Version: "v1beta1"}
	scheme.AddKnownTypes(version, &Site{})
	metav1.AddToGroupVersion(scheme, version)
	return nil
}

// A Site is a web server with a title and a password.
type Site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   SiteSpec      `json:"spec"`
	Status v1.SiteStatus `json:"status,omitzero"`
}

// SiteSpec is what the user wants.
type SiteSpec struct {
	Title string `json:"title"`
	Size  int32  `json:"size,omitempty"`
	Image string `json:"image,omitempty"`
}

// ConvertTo implements conversion.Convertible.
func (site *Site) ConvertTo(hub conversion.Hub) error {
	stored := hub.(*v1.Site)
	stored.ObjectMeta = site.ObjectMeta
	stored.Spec = v1.SiteSpec{Title: site.Spec.Title, Replicas: site.Spec.Size, Image: site.Spec.Image}
	stored.Status = site.Status
	return nil
}

// ConvertFrom implements conversion.Convertible.
func (site *Site) ConvertFrom(hub conversion.Hub) error {
	stored := hub.(*v1.Site)
	site.ObjectMeta = stored.ObjectMeta
	site.Spec = SiteSpec{Title: stored.Spec.Title, Size: stored.Spec.Replicas, Image: stored.Spec.Image}
	site.Status = stored.Status
	return nil
}

// DeepCopyObject implements runtime.Object.
func (site *Site) DeepCopyObject() runtime.Object {
	other := *site
	site.ObjectMeta.DeepCopyInto(&other.ObjectMeta)
	other.Status.Conditions = slices.Clone(site.Status.Conditions)
	return &other
}
