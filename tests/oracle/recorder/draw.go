package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	hostname = "kubernetes.io/hostname"
	zone     = "topology.kubernetes.io/zone"
	gpu      = "example.com/gpu"
)

var (
	zones = []string{"a", "b", "c"}
	// The namespace "unlisted" has pods, but no Namespace object.
	namespaces   = []string{"default", "team-a", "team-b", "unlisted"}
	applications = []string{"web", "db", "cache"}
	taintKeys    = []string{"dedicated", "spot", "maintenance"}
	taintEffects = []string{"NoSchedule", "NoExecute", "PreferNoSchedule"}
	images       = []struct {
		name      string
		mebibytes int
	}{{"app:1", 300}, {"app:2", 950}, {"tool:latest", 40}, {"model:7", 2600}}
)

// A drawer draws the objects of one case. A seed gives the same objects in every release.
type drawer struct {
	*rand.Rand
	nodes int
	// shares has the probability of each topic in this case.
	shares map[string]float64
	claims []string
}

// drawCase draws a case and records it.
func drawCase(seed uint64) recording {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0)), shares: map[string]float64{}}
	drawn := recording{Format: format, Name: fmt.Sprint("case-", seed), Group: "Drawn", Seed: seed}
	drawn.Input = must(json.Marshal(d.input()))
	drawn.record()
	return drawn
}

// has draws whether an object uses a topic. Each case leaves out about half of the topics, since
// hardly a pod would get a node otherwise.
func (d *drawer) has(topic string) bool {
	if _, known := d.shares[topic]; !known {
		d.shares[topic] = pick(d, 0, 0, 0, 0.1, 0.2, 0.5)
	}
	return d.chance(d.shares[topic])
}

func (d *drawer) chance(probability float64) bool {
	return d.Float64() < probability
}

func pick[T any](d *drawer, values ...T) T {
	return values[d.IntN(len(values))]
}

// some draws between one and limit items.
func some[T any](d *drawer, limit int, draw func() T) (items []T) {
	for range 1 + d.IntN(limit) {
		items = append(items, draw())
	}
	return items
}

func (d *drawer) nodeName() string {
	return fmt.Sprint("node-", d.IntN(d.nodes))
}

func (d *drawer) input() object {
	d.nodes = 2 + d.IntN(11)
	in := object{"namespaces": []object{
		{"metadata": object{"name": "default"}},
		{"metadata": object{"name": "team-a", "labels": object{"team": "a"}}},
		{"metadata": object{"name": "team-b", "labels": object{"team": "b"}}},
	}}
	add := func(list string, item object) {
		items, _ := in[list].([]object)
		in[list] = append(items, item)
	}
	for number := range d.nodes {
		add("nodes", d.node(number))
	}
	if d.chance(0.35) {
		d.storage(add)
	}
	// Full clusters lead to preemption.
	for number := range d.nodes * pick(d, 0, 1, 2, 3, 4) {
		add("pods", d.boundPod(number))
	}
	for number := range pick(d, 0, 0, 1, 4) {
		pod := d.pod(fmt.Sprint("nominated-", number))
		pod["status"] = object{"nominatedNodeName": d.nodeName()}
		if d.chance(0.3) {
			pod["spec"].(object)["schedulingGates"] = []object{{"name": "example.com/wait"}}
		}
		add("nominated", pod)
	}
	for number := range 6 + d.IntN(8) {
		add("pending", d.pendingPod(number))
	}
	for _, app := range applications {
		metadata := object{"name": app, "namespace": "default"}
		selector := object{"matchLabels": object{"app": app}}
		add("replicasets", object{"metadata": metadata, "spec": object{"selector": selector}})
		if d.has("services") {
			add("services", object{"metadata": metadata, "spec": object{"selector": object{"app": app}}})
		}
	}
	for number := range pick(d, 0, 1, 2, 4) {
		add("pdbs", object{
			"metadata": object{"name": fmt.Sprint("budget-", number), "namespace": d.namespace()},
			"spec":     object{"selector": d.podSelector()},
			"status":   object{"disruptionsAllowed": d.IntN(3)},
		})
	}
	return in
}

func (d *drawer) node(number int) object {
	name := fmt.Sprint("node-", number)
	labels := object{hostname: name, "disk": pick(d, "ssd", "hdd"), "rank": fmt.Sprint(d.IntN(6))}
	if !d.has("no zone") {
		labels[zone] = pick(d, zones...)
	}
	allocatable := object{
		"cpu":               pick(d, "2", "3900m", "4", "8"),
		"memory":            pick(d, "4Gi", "7500Mi", "8Gi", "32Gi"),
		"ephemeral-storage": "20Gi",
		"pods":              "110",
	}
	if d.has("few pods") {
		allocatable["pods"] = "3"
	}
	if d.chance(0.5) {
		allocatable[gpu] = pick(d, "1", "4")
	}
	spec := object{}
	if d.has("taints") {
		spec["taints"] = some(d, 2, func() object {
			return object{"key": pick(d, taintKeys...), "value": pick(d, "", "x"), "effect": pick(d, taintEffects...)}
		})
	}
	if d.has("cordons") {
		spec["unschedulable"] = true
	}
	pulled := []object{}
	for _, image := range images {
		if d.chance(0.4) {
			pulled = append(pulled, object{"names": []string{image.name}, "sizeBytes": image.mebibytes << 20})
		}
	}
	return object{
		"metadata": object{"name": name, "labels": labels},
		"spec":     spec,
		"status":   object{"allocatable": allocatable, "images": pulled},
	}
}

func (d *drawer) boundPod(number int) object {
	pod := d.pod(fmt.Sprint("bound-", number))
	spec := pod["spec"].(object)
	spec["nodeName"] = d.nodeName()
	spec["priority"] = pick(d, 0, 0, 10, 100)
	// Victims with equal priorities and start times would have no fixed order.
	started := time.Date(2025, 1, 1, d.IntN(20), number, 0, 0, time.UTC)
	status := object{"phase": "Running", "startTime": started}
	if d.has("terminating") {
		pod["metadata"].(object)["deletionTimestamp"] = started.Add(time.Hour)
		if d.chance(0.5) {
			status["conditions"] = []object{
				{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"},
			}
		}
	}
	pod["status"] = status
	return pod
}

func (d *drawer) pendingPod(number int) object {
	pod := d.pod(fmt.Sprint("pending-", number))
	spec := pod["spec"].(object)
	d.constrainNodes(spec)
	if d.has("spread") {
		spec["topologySpreadConstraints"] = d.spreadConstraints()
	}
	if d.has("never preempts") {
		spec["preemptionPolicy"] = "Never"
	}
	if d.has("nominations") {
		pod["status"] = object{"nominatedNodeName": d.nodeName()}
	}
	return pod
}

// storage draws StorageClasses, volumes and claims, and sets d.claims.
func (d *drawer) storage(add func(list string, item object)) {
	const driver = "disks.example.com"
	add("csidrivers", object{"metadata": object{"name": driver}, "spec": object{"storageCapacity": d.chance(0.8)}})
	for number := range d.nodes {
		if d.has("volume limits") {
			limit := object{"name": driver, "nodeID": "id", "allocatable": object{"count": 1 + d.IntN(2)}}
			name := fmt.Sprint("node-", number)
			add("csinodes", object{"metadata": object{"name": name}, "spec": object{"drivers": []object{limit}}})
		}
	}
	classes := []string{"fast", "slow"}
	for _, class := range classes {
		add("storageclasses", object{
			"metadata": object{"name": class}, "provisioner": driver, "volumeBindingMode": "WaitForFirstConsumer",
		})
		// The scheduler takes an arbitrary capacity that fits, so each node has only one per class.
		for _, name := range zones {
			add("csistoragecapacities", object{
				"metadata":         object{"name": class + "-" + name, "namespace": "default"},
				"storageClassName": class,
				"capacity":         pick(d, "4Gi", "15Gi", "40Gi", "100Gi"),
				"nodeTopology":     object{"matchLabels": object{zone: name}},
			})
		}
	}
	volume := func(name string) object {
		inZone := object{"key": zone, "operator": "In", "values": []string{pick(d, zones...)}}
		terms := []object{{"matchExpressions": []object{inZone}}}
		return object{"metadata": object{"name": name}, "status": object{"phase": "Available"}, "spec": object{
			"accessModes":      []string{"ReadWriteOnce"},
			"capacity":         object{"storage": pick(d, "5Gi", "12Gi", "30Gi")},
			"csi":              object{"driver": driver, "volumeHandle": name},
			"nodeAffinity":     object{"required": object{"nodeSelectorTerms": terms}},
			"storageClassName": pick(d, classes...),
		}}
	}
	for number := range pick(d, 0, 0, 2, 5) {
		add("pvs", volume(fmt.Sprint("free-", number)))
	}
	// Claims of equal size would have no fixed order.
	for number, gibibytes := range []int{1, 3, 5, 7, 10, 20} {
		name := fmt.Sprint("claim-", number)
		metadata := object{"name": name, "namespace": "default", "uid": name}
		spec := object{
			"accessModes":      []string{"ReadWriteOnce"},
			"resources":        object{"requests": object{"storage": fmt.Sprint(gibibytes, "Gi")}},
			"storageClassName": pick(d, classes...),
		}
		phase := "Pending"
		if d.chance(0.2) {
			bound := volume("of-" + name)
			bound["spec"].(object)["claimRef"] = metadata
			add("pvs", bound)
			spec["volumeName"] = "of-" + name
			phase = "Bound"
			metadata = object{"name": name, "namespace": "default", "uid": name,
				"annotations": object{"pv.kubernetes.io/bind-completed": "yes"}}
		} else if d.chance(0.05) {
			spec["storageClassName"] = "missing"
		}
		add("pvcs", object{"metadata": metadata, "spec": spec, "status": object{"phase": phase}})
		d.claims = append(d.claims, name)
	}
}
