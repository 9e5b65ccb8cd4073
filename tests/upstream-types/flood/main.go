// Flood stores objects in an API server, and then plays a load of loads.py against it.
//
//	flood PORT CERTIFICATE TOKEN < load.json
//
// It prints one result for each client, and the cores that it has used itself, as JSON.
package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

type load struct {
	Resource   string
	Count      int
	Namespaces []string
	Object     string // with NAME for its name
	Seconds    int
	Clients    []client
	Cache      bool
	version    string // after all objects are stored; a list at this exact version comes from etcd
}

type client struct {
	Name, Namespace, Verb, Scope, Encoding string
	Admin                                  bool
	Concurrency                            int
}

type result struct {
	Level     string  `json:"level"`
	Answered  int     `json:"answered"`
	Refused   int     `json:"refused"`
	Median    float64 `json:"median"`
	latencies []float64
	lock      sync.Mutex
}

type server struct {
	url, token string
	trust      *x509.CertPool
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func (s server) connect() *http.Client {
	transport := &http.Transport{
		TLSClientConfig:    &tls.Config{RootCAs: s.trust},
		ForceAttemptHTTP2:  true,
		DisableCompression: true,
	}
	return &http.Client{Transport: transport}
}

func (s server) request(ctx context.Context, method, path, body string) *http.Request {
	request := must(http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+s.token)
	request.Header.Set("Content-Type", "application/json")
	return request
}

// ask sends a request as the administrator. It must succeed.
func (s server) ask(connection *http.Client, method, path, body string) []byte {
	response := must(connection.Do(s.request(context.Background(), method, path, body)))
	defer response.Body.Close()
	answer := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 && response.StatusCode != http.StatusConflict {
		log.Fatalf("%s %s: %s", method, path, answer)
	}
	return answer
}

func (l load) path(number int) string {
	return fmt.Sprintf("/api/v1/namespaces/%s/%s", l.Namespaces[number%len(l.Namespaces)], l.Resource)
}

func (l load) object(number int) string {
	return strings.Replace(l.Object, "NAME", "object-"+strconv.Itoa(number), 1)
}

func (s server) store(l load) {
	connection := s.connect()
	for _, namespace := range l.Namespaces {
		s.ask(connection, "POST", "/api/v1/namespaces", fmt.Sprintf(`{"metadata": {"name": %q}}`, namespace))
	}
	s.ask(connection, "POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", `{"metadata": {"name": "flood"},
		"roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
		"subjects": [{"kind": "Group", "name": "system:serviceaccounts"}]}`)
	const writers = 8
	var group sync.WaitGroup
	for first := range writers {
		group.Go(func() {
			for number := first; number < l.Count; number += writers {
				s.ask(connection, "POST", l.path(number), l.object(number))
			}
		})
	}
	group.Wait()
}

// tokenOf returns a token of the client's ServiceAccount.
func (s server) tokenOf(c client) string {
	if c.Admin {
		return s.token
	}
	connection, accounts := s.connect(), "/api/v1/namespaces/"+c.Namespace+"/serviceaccounts"
	s.ask(connection, "POST", accounts, fmt.Sprintf(`{"metadata": {"name": %q}}`, c.Name))
	var answer struct{ Status struct{ Token string } }
	must(0, json.Unmarshal(s.ask(connection, "POST", accounts+"/"+c.Name+"/token", "{}"), &answer))
	return answer.Status.Token
}

// next returns a request of the client. Each of its workers has an object of its own.
func (s server) next(ctx context.Context, l load, c client, number, round int) *http.Request {
	switch c.Verb {
	case "get":
		return s.request(ctx, "GET", fmt.Sprintf("%s/object-%d", l.path(number), number), "")
	case "write":
		request := s.request(ctx, "PATCH", fmt.Sprintf("%s/object-%d", l.path(number), number),
			fmt.Sprintf(`{"metadata": {"labels": {"round": "%s-%d"}}}`, c.Name, round))
		request.Header.Set("Content-Type", "application/merge-patch+json")
		return request
	}
	path := "/api/v1/" + l.Resource
	if c.Scope == "namespace" {
		path = l.path(slices.Index(l.Namespaces, c.Namespace))
	}
	if !l.Cache {
		path += "?resourceVersionMatch=Exact&resourceVersion=" + l.version
	}
	request := s.request(ctx, "GET", path, "")
	if c.Encoding == "protobuf" {
		request.Header.Set("Accept", "application/vnd.kubernetes.protobuf")
	}
	return request
}

// work sends one request after the other, and waits for as long as a refusal asks for.
func (s server) work(ctx context.Context, connection *http.Client, l load, c client, number int, found *result) {
	for round := 0; ctx.Err() == nil; round++ {
		began := time.Now()
		response, err := connection.Do(s.next(ctx, l, c, number, round))
		if err != nil {
			continue
		}
		_, err = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		found.lock.Lock()
		found.Level = response.Header.Get("X-Kubernetes-Pf-Prioritylevel-Uid")
		if response.StatusCode == http.StatusTooManyRequests {
			found.Refused++
		} else if response.StatusCode == http.StatusOK && err == nil {
			found.latencies = append(found.latencies, time.Since(began).Seconds())
		}
		found.lock.Unlock()
		if seconds, err := strconv.Atoi(response.Header.Get("Retry-After")); err == nil {
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(seconds) * time.Second):
			}
		}
	}
}

// cpuSeconds returns the CPU time of this process.
func cpuSeconds() float64 {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func main() {
	var l load
	must(0, json.NewDecoder(os.Stdin).Decode(&l))
	admin := server{"https://127.0.0.1:" + os.Args[1], os.Args[3], x509.NewCertPool()}
	admin.trust.AppendCertsFromPEM(must(os.ReadFile(os.Args[2])))
	admin.store(l)
	size := len(bytes.TrimSpace(admin.ask(admin.connect(), "GET", l.path(0)+"/object-0", "")))
	// The seats of a list depend on the number of objects, which the server counts only now and then.
	for !bytes.Contains(admin.ask(admin.connect(), "GET", "/metrics", ""),
		fmt.Appendf(nil, `apiserver_resource_objects{group="",resource=%q} %d`, l.Resource, l.Count)) {
		time.Sleep(time.Second)
	}

	var page struct {
		Metadata struct{ ResourceVersion string }
	}
	must(0, json.Unmarshal(admin.ask(admin.connect(), "GET", l.path(0)+"?limit=1", ""), &page))
	l.version = page.Metadata.ResourceVersion

	users, results := make([]server, len(l.Clients)), make([]result, len(l.Clients))
	for index, c := range l.Clients {
		users[index] = server{admin.url, admin.tokenOf(c), admin.trust}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(l.Seconds)*time.Second)
	defer cancel()
	var group sync.WaitGroup
	objects, cpuBefore := 0, cpuSeconds()
	for index, c := range l.Clients {
		connection := users[index].connect()
		users[index].ask(connection, "GET", "/version", "")
		for range c.Concurrency {
			number := objects % l.Count
			objects++
			group.Go(func() { users[index].work(ctx, connection, l, c, number, &results[index]) })
		}
	}
	group.Wait()
	for index := range results {
		found := &results[index]
		slices.Sort(found.latencies)
		if found.Answered = len(found.latencies); found.Answered > 0 {
			found.Median = found.latencies[(found.Answered-1)/2]
		}
	}
	cores := (cpuSeconds() - cpuBefore) / float64(l.Seconds)
	must(0, json.NewEncoder(os.Stdout).Encode(map[string]any{"size": size, "clients": results, "ownCores": cores}))
}
