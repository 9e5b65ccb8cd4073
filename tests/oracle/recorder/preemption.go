package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	extender "k8s.io/kube-scheduler/extender/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework/preemption"
)

// The choice between two equal candidates follows the order of a Go map, in which each of them
// comes first at least once in eight times. So this many tries miss one with a chance below 1e-11.
const tieTries = 200

// A postFilter is the record of an attempt to preempt pods.
type postFilter struct {
	Code           string   `json:"code"`
	Message        string   `json:"message"`
	Eligible       bool     `json:"eligible"`
	Candidates     []object `json:"candidates,omitempty"`
	CandidateCount int      `json:"candidateCount,omitempty"`
	Ties           []string `json:"ties,omitempty"`
	// Nominated is the first of Ties. The real scheduler takes an arbitrary one.
	Nominated          string   `json:"nominated,omitempty"`
	Victims            []string `json:"victims,omitempty"`
	ClearedNominations []string `json:"clearedNominations,omitempty"`
}

// A candidate is a node that has room without its victims.
type candidate struct {
	name    string
	victims *extender.Victims
}

func (c candidate) Name() string { return c.name }

func (c candidate) Victims() *extender.Victims { return c.victims }

func (c candidate) NumPodGroupDisruptions() int { return 0 }

// A preemptionSpy records the search for victims. Each release adds its SelectVictimsOnNode.
type preemptionSpy struct {
	preemption.Interface
	mutex      sync.Mutex
	eligible   bool
	candidates []candidate
}

func (s *preemptionSpy) PodEligibleToPreemptOthers(
	ctx context.Context, pod *v1.Pod, status *fwk.Status,
) (bool, string) {
	eligible, why := s.Interface.PodEligibleToPreemptOthers(ctx, pod, status)
	s.eligible = eligible
	return eligible, why
}

// note records the result of SelectVictimsOnNode.
func (s *preemptionSpy) note(node fwk.NodeInfo, victims []*v1.Pod, violations int, status *fwk.Status) {
	if status.IsSuccess() && len(victims) > 0 {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		found := &extender.Victims{Pods: victims, NumPDBViolations: int64(violations)}
		s.candidates = append(s.candidates, candidate{node.Node().Name, found})
	}
}

// byName sorts budgets. Their order is that of a Go map, and since 1.37 it can change the victims.
func byName(budgets []*policy.PodDisruptionBudget) []*policy.PodDisruptionBudget {
	return slices.SortedFunc(slices.Values(budgets), func(a, b *policy.PodDisruptionBudget) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
}

// preempt runs PostFilter for a pod that fits on no node, and carries out its result.
func (c *cluster) preempt(pod *v1.Pod, state fwk.CycleState, unfit *framework.FitError) *postFilter {
	spy := &preemptionSpy{Interface: c.preemption}
	c.preemption.Evaluator.Interface = spy
	result, status := c.preemption.PostFilter(c.ctx, state, pod, unfit.Diagnosis.NodeToStatus)
	if status.Code() == fwk.Unschedulable {
		// The profile's own plugins then find no victim either, and give the whole message.
		_, status = c.profile.RunPostFilterPlugins(c.ctx, state, pod, unfit.Diagnosis.NodeToStatus)
	}
	record := &postFilter{Code: status.Code().String(), Message: status.Message(), Eligible: spy.eligible}
	if !status.IsSuccess() {
		if result != nil && result.Mode() == modeOverride {
			c.nominate(pod, "")
		}
		return record
	}

	slices.SortFunc(spy.candidates, func(a, b candidate) int { return cmp.Compare(a.name, b.name) })
	isNominated := func(one candidate) bool { return one.name == result.NominatedNodeName }
	actual := spy.candidates[slices.IndexFunc(spy.candidates, isNominated)]
	var ties []candidate
	for _, one := range spy.candidates {
		record.Candidates = append(record.Candidates, object{
			"node": one.name, "victims": podNames(one.victims.Pods), "pdbViolations": one.victims.NumPDBViolations,
		})
		if c.canBeChosen(one, actual) {
			ties = append(ties, one)
			record.Ties = append(record.Ties, one.name)
		}
	}
	chosen := ties[0]
	record.CandidateCount = len(spy.candidates)
	record.Message = strings.Replace(record.Message, "node "+actual.name+",", "node "+chosen.name+",", 1)
	record.Nominated = chosen.name
	record.Victims = podNames(chosen.victims.Pods)
	for _, victim := range chosen.victims.Pods {
		check(c.scheduler.Cache.RemovePod(c.log, victim))
	}
	record.ClearedNominations = c.clearLowerNominations(pod, chosen.name)
	c.nominate(pod, chosen.name)
	return record
}

// canBeChosen reports whether the scheduler sometimes prefers one candidate to the best one.
func (c *cluster) canBeChosen(one, best candidate) bool {
	for range tieTries {
		if c.preemption.Evaluator.SelectCandidate(c.ctx, []preemption.Candidate{one, best}).Name() == one.name {
			return true
		}
	}
	return false
}

// clearLowerNominations ends the nominations to the node that have a lower priority than the pod.
// It returns the sorted names of their pods.
func (c *cluster) clearLowerNominations(pod *v1.Pod, node string) (names []string) {
	for _, other := range c.profile.NominatedPodsForNode(node) {
		if helpers.PodPriority(other.GetPod()) < helpers.PodPriority(pod) {
			name := string(other.GetPod().UID)
			stored, _, err := c.pods.GetByKey(name)
			check(err)
			c.nominate(stored.(*v1.Pod), "")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func podNames(pods []*v1.Pod) (names []string) {
	for _, pod := range pods {
		names = append(names, string(pod.UID))
	}
	return names
}
