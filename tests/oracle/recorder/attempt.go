package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// A large case keeps the scores of this many of the best nodes, and this many candidates for
// preemption.
const (
	digestScores     = 5
	digestCandidates = 20
)

// An attempt is the record of one scheduling cycle.
type attempt struct {
	NominatedNodeName string `json:"nominatedNodeName,omitempty"`
	// PreFilter is set if the pod was rejected for all nodes at once.
	PreFilter *rejection           `json:"preFilter,omitempty"`
	Rejected  map[string]rejection `json:"rejected,omitempty"`
	Feasible  int                  `json:"feasible"`
	Plugins   []string             `json:"plugins,omitempty"`
	// Scores has the weighted score of each plugin and then their total, by node.
	Scores map[string][]int64 `json:"scores,omitempty"`
	Digest *digest            `json:"digest,omitempty"`
	Top    *int64             `json:"top,omitempty"`
	Ties   []string           `json:"ties,omitempty"`
	// Node is the first of Ties. The real scheduler takes a random one.
	Node       string      `json:"node,omitempty"`
	Message    string      `json:"message,omitempty"`
	PostFilter *postFilter `json:"postFilter,omitempty"`
}

type rejection struct {
	Plugin  string   `json:"plugin"`
	Code    string   `json:"code"`
	Stage   string   `json:"stage,omitempty"`
	Reasons []string `json:"reasons"`
}

func rejectionOf(status *fwk.Status) rejection {
	reasons := slices.Sorted(slices.Values(status.Reasons()))
	return rejection{Plugin: status.Plugin(), Code: status.Code().String(), Reasons: reasons}
}

// A digest counts the nodes of a large case by rejection and by score.
type digest struct {
	Rejected  map[string]int           `json:"rejected,omitempty"`
	PerPlugin map[string]map[int64]int `json:"perPlugin,omitempty"`
	Totals    map[int64]int            `json:"totals,omitempty"`
}

// A cycleSpy records the calls that a scheduling cycle makes to its profile.
type cycleSpy struct {
	framework.Framework
	mutex    sync.Mutex
	rejected map[string]rejection
	scores   []nodeScores
}

func (s *cycleSpy) RunFilterPluginsWithNominatedPods(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod, node fwk.NodeInfo,
) *fwk.Status {
	status := s.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, node)
	if !status.IsSuccess() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.rejected[node.Node().Name] = rejectionOf(status)
	}
	return status
}

func (s *cycleSpy) RunScorePlugins(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo,
) ([]nodeScores, *fwk.Status) {
	scores, status := s.Framework.RunScorePlugins(ctx, state, pod, nodes)
	s.scores = slices.Clone(scores)
	return scores, status
}

// try runs one scheduling cycle. If it preempts pods, they leave the cluster.
func (c *cluster) try(pod *v1.Pod) *attempt {
	check(c.scheduler.Cache.UpdateSnapshot(c.log, c.snapshot))
	record := &attempt{NominatedNodeName: pod.Status.NominatedNodeName, Rejected: map[string]rejection{}}
	narrowed, early, narrowedBy := c.profile.RunPreFilterPlugins(c.ctx, framework.NewCycleState(), pod)
	state := framework.NewCycleState()
	spy := &cycleSpy{Framework: c.profile, rejected: record.Rejected}
	result, err := c.schedulePod(spy, state, pod)

	tookNominatedNode := err == nil && result.SuggestedHost == pod.Status.NominatedNodeName
	if !early.IsSuccess() {
		record.PreFilter = new(rejectionOf(early))
	} else if !narrowed.AllNodes() && !tookNominatedNode {
		record.addExcluded(c.nodes, narrowed.NodeNames, sets.List(narrowedBy))
	}
	if unfit, ok := errors.AsType[*framework.FitError](err); ok {
		record.PostFilter = c.preempt(pod, state, unfit)
		unfit.Diagnosis.PostFilterMsg = record.PostFilter.Message
		record.Message = unfit.Error()
		return record
	}
	check(err)
	record.Feasible = result.FeasibleNodes
	record.Node = result.SuggestedHost
	if len(spy.scores) > 0 {
		record.addScores(spy.scores)
	}
	return record
}

// addExcluded adds the nodes on which no filter ran, because these plugins allowed only others.
func (a *attempt) addExcluded(nodes []*v1.Node, allowed sets.Set[string], plugins []string) {
	excluded := rejection{
		Plugin:  plugins[0],
		Code:    fwk.UnschedulableAndUnresolvable.String(),
		Stage:   "PreFilter",
		Reasons: []string{fmt.Sprintf("node(s) didn't satisfy plugin(s) %v", plugins)},
	}
	for _, node := range nodes {
		if _, wasFiltered := a.Rejected[node.Name]; !wasFiltered && !allowed.Has(node.Name) {
			a.Rejected[node.Name] = excluded
		}
	}
}

func (a *attempt) addScores(nodes []nodeScores) {
	for _, score := range nodes[0].Scores {
		a.Plugins = append(a.Plugins, score.Name)
	}
	a.Scores = map[string][]int64{}
	for _, node := range nodes {
		var row []int64
		for _, score := range node.Scores {
			row = append(row, score.Score)
		}
		a.Scores[node.Name] = append(row, node.TotalScore)
		if a.Top == nil || node.TotalScore > *a.Top {
			a.Top, a.Ties = new(node.TotalScore), nil
		}
		if node.TotalScore == *a.Top {
			a.Ties = append(a.Ties, node.Name)
		}
	}
	slices.Sort(a.Ties)
	if !slices.Contains(a.Ties, a.Node) {
		panic(fmt.Sprintf("the scheduler chose %s, but the best nodes are %v", a.Node, a.Ties))
	}
	a.Node = a.Ties[0]
}

func (a *attempt) hasPreempted() bool {
	return a.PostFilter != nil && a.PostFilter.Nominated != ""
}

// condense replaces the entries of the nodes by a digest.
func (a *attempt) condense() {
	a.Digest = &digest{Rejected: map[string]int{}, PerPlugin: map[string]map[int64]int{}, Totals: map[int64]int{}}
	for _, one := range a.Rejected {
		a.Digest.Rejected[one.Plugin+"|"+one.Code+"|"+strings.Join(one.Reasons, ";")]++
	}
	a.Rejected = nil
	for _, plugin := range a.Plugins {
		a.Digest.PerPlugin[plugin] = map[int64]int{}
	}
	kept := a.Ties[:min(len(a.Ties), digestScores)]
	for node, row := range a.Scores {
		for column, plugin := range a.Plugins {
			a.Digest.PerPlugin[plugin][row[column]]++
		}
		a.Digest.Totals[row[len(a.Plugins)]]++
		if !slices.Contains(kept, node) {
			delete(a.Scores, node)
		}
	}
	if post := a.PostFilter; post != nil {
		post.Candidates = post.Candidates[:min(len(post.Candidates), digestCandidates)]
	}
}
