//go:build kubernetes_1_35

package main

import (
	"context"

	v1 "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/client-go/tools/events"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/defaultpreemption"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
)

const (
	release      = "1.35"
	modeOverride = fwk.ModeOverride
	// VolumeBinding reads volumes and claims from the stores of the informers.
	volumeCacheDelay = 0
)

type (
	nodeScores     = fwk.NodePluginScores
	nominatingInfo = fwk.NominatingInfo
)

func discardEvents(string) events.EventRecorder {
	return &events.FakeRecorder{}
}

func keepVictims(plugin *defaultpreemption.DefaultPreemption) {
	plugin.Evaluator.PreemptPod = func(
		context.Context, preemption.Candidate, *v1.Pod, *v1.Pod, string,
	) error {
		return nil
	}
}

func (c *cluster) enqueue(pod *v1.Pod) {
	c.scheduler.SchedulingQueue.Add(c.log, pod)
}

func (c *cluster) schedulePod(
	profile framework.Framework, state fwk.CycleState, pod *v1.Pod,
) (scheduler.ScheduleResult, error) {
	return c.scheduler.SchedulePod(c.ctx, profile, state, pod)
}

func (s *preemptionSpy) SelectVictimsOnNode(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod, node fwk.NodeInfo, budgets []*policy.PodDisruptionBudget,
) ([]*v1.Pod, int, *fwk.Status) {
	victims, violations, status := s.Interface.SelectVictimsOnNode(ctx, state, pod, node, byName(budgets))
	s.note(node, victims, violations, status)
	return victims, violations, status
}
