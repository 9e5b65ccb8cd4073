package main

import "fmt"

// pod draws the parts that bound, nominated and pending pods have in common.
func (d *drawer) pod(name string) object {
	app := pick(d, applications...)
	namespace := d.namespace()
	metadata := object{"name": name, "namespace": namespace}
	if d.chance(0.95) {
		metadata["labels"] = object{"app": app, "tier": pick(d, "front", "back")}
	}
	if d.has("owners") {
		metadata["ownerReferences"] = []object{
			{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": app, "uid": app, "controller": true},
		}
	}
	spec := object{"containers": some(d, 2, d.container), "priority": pick(d, 0, 10, 100, 1000)}
	if d.has("init containers") {
		spec["initContainers"] = some(d, 3, func() object {
			container := d.container()
			if d.chance(0.5) {
				container["restartPolicy"] = "Always"
			}
			return container
		})
	}
	if d.has("overhead") {
		spec["overhead"] = object{"cpu": "120m", "memory": "160Mi"}
	}
	if d.has("pod-level resources") {
		spec["resources"] = object{"requests": pick(d,
			object{"cpu": "2500m"}, object{"memory": "5Gi"}, object{"cpu": "1700m", "memory": "3Gi"})}
	}
	if volumes := d.volumes(namespace); len(volumes) > 0 {
		spec["volumes"] = volumes
	}
	affinity := object{}
	for _, kind := range []string{"podAffinity", "podAntiAffinity"} {
		if terms := d.podAffinity(kind); len(terms) > 0 {
			affinity[kind] = terms
		}
	}
	if len(affinity) > 0 {
		spec["affinity"] = affinity
	}
	return object{"metadata": metadata, "spec": spec}
}

func (d *drawer) namespace() string {
	if d.has("namespaces") || d.chance(0.1) {
		return pick(d, namespaces...)
	}
	return "default"
}

// image draws an image. The name "tool" stands for "tool:latest", and no node has "other:3".
func (d *drawer) image() string {
	return pick(d, "app:1", "app:2", "tool", "model:7", "other:3")
}

func (d *drawer) container() object {
	requests := object{}
	if d.chance(0.85) {
		requests["cpu"] = pick(d, "0", "50m", "250m", "333m", "700m", "1", "1500m")
	}
	if d.chance(0.85) {
		requests["memory"] = pick(d, "0", "100M", "256Mi", "700Mi", "1Gi", "3Gi")
	}
	if d.has("ephemeral storage") {
		requests["ephemeral-storage"] = pick(d, "1Gi", "9Gi")
	}
	if d.has("GPUs") {
		requests[gpu] = pick(d, "0", "1")
	}
	container := object{"name": fmt.Sprint("c", d.IntN(1000)), "image": d.image()}
	container["resources"] = object{"requests": requests}
	if d.has("host ports") {
		container["ports"] = []object{{
			"containerPort": 80,
			"hostPort":      pick(d, 80, 443),
			"hostIP":        pick(d, "", "", "10.0.0.1", "10.0.0.2"),
			"protocol":      pick(d, "TCP", "TCP", "UDP"),
		}}
	}
	return container
}

func (d *drawer) volumes(namespace string) (volumes []object) {
	if d.has("image volumes") {
		for number, image := range some(d, 2, d.image) {
			volumes = append(volumes, object{"name": fmt.Sprint("image-", number), "image": object{"reference": image}})
		}
	}
	if namespace == "default" && len(d.claims) > 0 && d.chance(0.6) {
		for _, index := range d.Perm(len(d.claims))[:1+d.IntN(3)] {
			claim := d.claims[index]
			volumes = append(volumes, object{"name": claim, "persistentVolumeClaim": object{"claimName": claim}})
		}
	}
	return volumes
}

func expression(key, operator string, values ...string) object {
	drawn := object{"key": key, "operator": operator}
	if len(values) > 0 {
		drawn["values"] = values
	}
	return drawn
}

func selectorOf(expressions ...object) object {
	return object{"matchExpressions": expressions}
}

func (d *drawer) podSelector() object {
	app := pick(d, applications...)
	return pick(d,
		object{"matchLabels": object{"app": app}},
		object{"matchLabels": object{"app": app}},
		object{"matchLabels": object{"tier": "front"}},
		selectorOf(expression("app", "NotIn", app)),
		selectorOf(expression("app", "In", app, "web"), expression("tier", "Exists")),
		object{},
	)
}

// podAffinity draws the terms of "podAffinity" or "podAntiAffinity".
func (d *drawer) podAffinity(kind string) object {
	terms := object{}
	if d.has("required " + kind) {
		terms["requiredDuringSchedulingIgnoredDuringExecution"] = some(d, 2, d.podTerm)
	}
	if d.has("preferred " + kind) {
		terms["preferredDuringSchedulingIgnoredDuringExecution"] = some(d, 2, func() object {
			return object{"weight": 1 + d.IntN(100), "podAffinityTerm": d.podTerm()}
		})
	}
	return terms
}

func (d *drawer) podTerm() object {
	term := object{"topologyKey": pick(d, hostname, hostname, zone), "labelSelector": d.podSelector()}
	if d.chance(0.2) {
		term["namespaces"] = []string{pick(d, namespaces...)}
	}
	if d.chance(0.4) {
		term["namespaceSelector"] = pick(d,
			object{},
			object{"matchLabels": object{"team": "a"}},
			selectorOf(expression("team", "Exists")),
			selectorOf(expression("team", "NotIn", "a")),
			selectorOf(expression("team", "DoesNotExist")),
		)
	}
	return term
}

// spreadConstraints draws at most one constraint for each topology key.
func (d *drawer) spreadConstraints() (constraints []object) {
	for _, key := range pick(d, []string{zone}, []string{hostname}, []string{hostname, zone}) {
		when := pick(d, "DoNotSchedule", "ScheduleAnyway")
		constraint := object{
			"topologyKey": key, "maxSkew": 1 + d.IntN(2), "whenUnsatisfiable": when, "labelSelector": d.podSelector(),
		}
		if when == "DoNotSchedule" && d.chance(0.2) {
			constraint["minDomains"] = 2 + d.IntN(3)
		}
		if d.chance(0.2) {
			constraint["matchLabelKeys"] = []string{"tier"}
		}
		for _, field := range []string{"nodeAffinityPolicy", "nodeTaintsPolicy"} {
			if d.chance(0.3) {
				constraint[field] = pick(d, "Honor", "Ignore")
			}
		}
		constraints = append(constraints, constraint)
	}
	return constraints
}

// constrainNodes adds tolerations, a node name, a node selector and node affinity to a pod's spec.
func (d *drawer) constrainNodes(spec object) {
	if d.chance(0.3) {
		spec["tolerations"] = some(d, 2, func() object {
			return pick(d,
				object{"operator": "Exists"},
				object{"key": pick(d, taintKeys...), "operator": "Exists", "effect": pick(d, taintEffects...)},
				object{"key": pick(d, taintKeys...), "operator": "Equal", "value": "x"},
			)
		})
	}
	if d.has("node name") {
		spec["nodeName"] = pick(d, d.nodeName(), d.nodeName(), d.nodeName(), "missing")
	}
	if d.has("node selector") {
		spec["nodeSelector"] = object{"disk": "ssd"}
	}
	terms := object{}
	if d.has("required node affinity") {
		terms["requiredDuringSchedulingIgnoredDuringExecution"] = object{"nodeSelectorTerms": some(d, 2, d.nodeTerm)}
	}
	if d.has("preferred node affinity") {
		terms["preferredDuringSchedulingIgnoredDuringExecution"] = some(d, 3, func() object {
			return object{"weight": 1 + d.IntN(100), "preference": d.nodeTerm()}
		})
	}
	if len(terms) > 0 {
		if spec["affinity"] == nil {
			spec["affinity"] = object{}
		}
		spec["affinity"].(object)["nodeAffinity"] = terms
	}
}

func (d *drawer) nodeTerm() object {
	if d.chance(0.35) {
		return object{"matchFields": some(d, 2, func() object {
			return expression("metadata.name", pick(d, "In", "In", "NotIn"), d.nodeName())
		})}
	}
	return selectorOf(some(d, 2, func() object {
		return pick(d,
			expression(zone, "In", pick(d, zones...), pick(d, zones...)),
			expression("disk", "NotIn", "hdd"),
			expression("rank", pick(d, "Gt", "Lt"), "3"),
			expression(zone, pick(d, "Exists", "DoesNotExist")),
		)
	})...)
}
