package main

import (
	"context"
	"slices"
	"time"

	apps "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	storage "k8s.io/api/storage/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	gates "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/apis/config"
	backend "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/feature"
)

// An input has the objects of a case.
type input struct {
	Nodes []*v1.Node
	// Pods are bound. Nominated pods stay unbound. Pending pods are scheduled, in order.
	Pods, Nominated, Pending []*v1.Pod
	Namespaces               []*v1.Namespace
	Services                 []*v1.Service
	ReplicationControllers   []*v1.ReplicationController
	ReplicaSets              []*apps.ReplicaSet
	StatefulSets             []*apps.StatefulSet
	PDBs                     []*policy.PodDisruptionBudget
	PVs                      []*v1.PersistentVolume
	PVCs                     []*v1.PersistentVolumeClaim
	StorageClasses           []*storage.StorageClass
	CSINodes                 []*storage.CSINode
	CSIDrivers               []*storage.CSIDriver
	CSIStorageCapacities     []*storage.CSIStorageCapacity
	VolumeAttachments        []*storage.VolumeAttachment
}

// A cluster is a real scheduler that knows the objects of an input.
type cluster struct {
	ctx        context.Context
	log        klog.Logger
	nodes      []*v1.Node
	pods       cache.Indexer
	scheduler  *scheduler.Scheduler
	profile    framework.Framework
	snapshot   *backend.Snapshot
	preemption *defaultpreemption.DefaultPreemption
}

// schedule returns the result for each pending pod. A pod that gets a node is bound at once, but
// its claims stay unbound.
func schedule(in input, digest bool) (results []object) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := newCluster(ctx, in)
	for index, pod := range in.Pending {
		attempts := []*attempt{c.try(pod)}
		if attempts[0].hasPreempted() {
			attempts = append(attempts, c.try(pod))
		}
		node := attempts[len(attempts)-1].Node
		if digest {
			for _, one := range attempts {
				one.condense()
			}
		}
		results = append(results, object{"pod": pod.UID, "node": node, "attempts": attempts})
		if node != "" {
			c.nominate(pod, "")
			bound := pod.DeepCopy()
			bound.Spec.NodeName = node
			bound.Status.StartTime = &meta.Time{Time: time.Date(2025, 1, 2, 0, index, 0, 0, time.UTC)}
			check(c.scheduler.Cache.AddPod(c.log, bound))
		}
	}
	return results
}

func newCluster(ctx context.Context, in input) *cluster {
	client := fake.NewSimpleClientset(slices.Concat(untyped(in.PVs), untyped(in.PVCs))...)
	factory := informers.NewSharedInformerFactory(client, 0)
	c := &cluster{ctx: ctx, log: klog.Background(), nodes: in.Nodes}
	c.scheduler = must(scheduler.New(ctx, client, factory, nil, discardEvents,
		scheduler.WithPercentageOfNodesToScore(new(int32(100)))))
	c.profile = c.scheduler.Profiles[v1.DefaultSchedulerName]
	c.snapshot = c.profile.SnapshotSharedLister().(*backend.Snapshot)

	// This second instance of the plugin tries every node, and deletes no victim.
	features := feature.NewSchedulerFeaturesFromGates(gates.DefaultFeatureGate)
	features.EnableAsyncPreemption = false
	everyNode := &config.DefaultPreemptionArgs{MinCandidateNodesPercentage: 100, MinCandidateNodesAbsolute: 100}
	c.preemption = must(defaultpreemption.New(ctx, everyNode, c.profile, features))
	keepVictims(c.preemption)

	c.fillInformers(factory, in)
	for _, node := range in.Nodes {
		c.scheduler.Cache.AddNode(c.log, node)
	}
	for _, pod := range in.Pods {
		check(c.scheduler.Cache.AddPod(c.log, pod))
	}
	// The queue keeps the nominations.
	for _, pod := range slices.Concat(in.Nominated, in.Pending) {
		pod.Spec.SchedulerName = v1.DefaultSchedulerName
		c.enqueue(pod)
	}
	return c
}

// fillInformers writes into the stores of informers that never start, so that the scheduler gets
// nodes and pods in the order of the case.
func (c *cluster) fillInformers(factory informers.SharedInformerFactory, in input) {
	pods := slices.Concat(in.Pods, in.Nominated, in.Pending)
	for _, pod := range pods {
		pod.UID = types.UID(pod.Namespace + "/" + pod.Name)
	}
	core := factory.Core().V1()
	c.pods = core.Pods().Informer().GetIndexer()
	fill(core.Pods().Informer(), pods)
	fill(core.Nodes().Informer(), in.Nodes)
	fill(core.Namespaces().Informer(), in.Namespaces)
	fill(core.Services().Informer(), in.Services)
	fill(core.ReplicationControllers().Informer(), in.ReplicationControllers)
	fill(factory.Apps().V1().ReplicaSets().Informer(), in.ReplicaSets)
	fill(factory.Apps().V1().StatefulSets().Informer(), in.StatefulSets)
	fill(factory.Policy().V1().PodDisruptionBudgets().Informer(), in.PDBs)
	fill(factory.Storage().V1().StorageClasses().Informer(), in.StorageClasses)
	fill(factory.Storage().V1().CSINodes().Informer(), in.CSINodes)
	fill(factory.Storage().V1().CSIDrivers().Informer(), in.CSIDrivers)
	fill(factory.Storage().V1().CSIStorageCapacities().Informer(), in.CSIStorageCapacities)
	fill(factory.Storage().V1().VolumeAttachments().Informer(), in.VolumeAttachments)
	if len(in.PVs)+len(in.PVCs) > 0 {
		// VolumeBinding has caches of its own, which need events. So these two informers run.
		c.start(core.PersistentVolumes().Informer())
		c.start(core.PersistentVolumeClaims().Informer())
		time.Sleep(volumeCacheDelay)
	}
}

func (c *cluster) start(informer cache.SharedIndexInformer) {
	go informer.RunWithContext(c.ctx)
	for !informer.HasSynced() {
		time.Sleep(time.Millisecond)
	}
}

func fill[T any](informer cache.SharedIndexInformer, items []T) {
	for _, item := range items {
		check(informer.GetIndexer().Add(item))
	}
}

func untyped[T runtime.Object](items []T) (all []runtime.Object) {
	for _, item := range items {
		all = append(all, item)
	}
	return all
}

// nominate sets the nominated node of a pod. An empty name ends the nomination.
func (c *cluster) nominate(pod *v1.Pod, node string) {
	pod.Status.NominatedNodeName = node
	c.profile.DeleteNominatedPodIfExists(pod)
	if node != "" {
		nomination := &nominatingInfo{NominatingMode: modeOverride, NominatedNodeName: node}
		c.profile.AddNominatedPod(c.log, must(framework.NewPodInfo(pod)), nomination)
	}
}
