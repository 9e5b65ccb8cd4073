// Package v1 has the version of the kind Site that the cluster stores.
package v1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// GroupVersion is the apiVersion of these types.
var GroupVersion = schema.GroupVersion{Group: "web.example.com", Version: "v1"}

// AddToScheme registers these types.
func AddToScheme(scheme *runtime.Scheme) error {
	scheme.AddKnownTypes(GroupVersion, &Site{}, &SiteList{})
	metav1.AddToGroupVersion(scheme, GroupVersion)
	return nil
}

// A Site is a web server with a title and a password.
type Site struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitzero"`

	Spec   SiteSpec   `json:"spec"`
	Status SiteStatus `json:"status,omitzero"`
}

// SiteSpec is what the user wants.
type SiteSpec struct {
	Title    string `json:"title"`
	Replicas int32  `json:"replicas,omitempty"`
	// Image gets its default from the mutating webhook.
	Image string `json:"image,omitempty"`
}

// SiteStatus is what the operator has done.
type SiteStatus struct {
	ObservedGeneration int64              `json:"observedGeneration,omitempty"`
	Conditions         []metav1.Condition `json:"conditions,omitempty"`
}

// SiteList is a list of Sites.
type SiteList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`

	Items []Site `json:"items"`
}

// Hub marks the version through which all others are converted.
func (*Site) Hub() {}

// DeepCopyObject implements runtime.Object.
func (site *Site) DeepCopyObject() runtime.Object {
	other := *site
	site.ObjectMeta.DeepCopyInto(&other.ObjectMeta)
	other.Status.Conditions = slices.Clone(site.Status.Conditions)
	return &other
}

// DeepCopyObject implements runtime.Object.
func (list *SiteList) DeepCopyObject() runtime.Object {
	other := SiteList{TypeMeta: list.TypeMeta, ListMeta: *list.ListMeta.DeepCopy()}
	for _, site := range list.Items {
		other.Items = append(other.Items, *site.DeepCopyObject().(*Site))
	}
	return &other
}
