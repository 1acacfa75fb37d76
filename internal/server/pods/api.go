package pods

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// If Kubernetes runs the cluster, a member asks it how many members there should be.
const (
	// podAccount is the folder with a pod's credentials for the Kubernetes API.
	podAccount = "/var/run/secrets/kubernetes.io/serviceaccount"
	// podTimeout limits one request.
	podTimeout = 3 * time.Second
)

// Pods are the pods that a Kubernetes StatefulSet should have. Their ordinals are First up to, but without, End.
type Pods struct {
	First, End int
	// Running is the number of pods that exist, including those that should be removed.
	Running int
	// Ready is the number of pods that are ready, including those that are told to stop.
	Ready int
	// Deleted says that the StatefulSet is being deleted.
	Deleted bool
}

// ShouldRemove reports whether a pod should be removed while others stay. If the set is deleted or scaled to 0, its
// members are only stopped, so no pod is dismissed.
func (p Pods) ShouldRemove(ordinal int) bool {
	return !p.Deleted && p.First < p.End && (ordinal < p.First || ordinal >= p.End)
}

// Needs reports whether a pod should delay its stop: the cluster has no majority without it now, but will have one when
// all pods are ready. others is the number of other pods that are ready. A set that is deleted or scaled to 0 needs no
// pod.
func (p Pods) Needs(ordinal, others int) bool {
	all := p.End - p.First
	return !p.Deleted && ordinal >= p.First && ordinal < p.End && others == all/2 && others < all-1
}

// Leftover returns the ordinals of pods that may still exist although they should be removed. This is so after the set
// was scaled down, or got another first ordinal.
func (p Pods) Leftover() (all []int) {
	for ordinal := range p.End + p.Running {
		if p.ShouldRemove(ordinal) && (ordinal < p.Running || ordinal >= p.First-p.Running) {
			all = append(all, ordinal)
		}
	}
	return all
}

// API is how a pod reaches the Kubernetes API.
type API struct {
	// Account is the folder with the pod's credentials.
	Account    string
	Host, Port string
}

// OwnAPI returns the API of the pod in which this process runs.
func OwnAPI() API {
	return API{podAccount, os.Getenv("KUBERNETES_SERVICE_HOST"), cmp.Or(os.Getenv("KUBERNETES_SERVICE_PORT"), "443")}
}

// Pods asks which pods a StatefulSet should have.
func (a API) Pods(ctx context.Context, set string) (p Pods, err error) {
	response, err := a.get(ctx, "apis/apps/v1", "/statefulsets/"+set)
	if err != nil {
		return p, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return Pods{Deleted: true}, nil
	}
	if response.StatusCode != http.StatusOK {
		return p, fmt.Errorf("%s answers %s: the service account must be allowed to get it", response.Request.URL, response.Status)
	}
	return readPods(response.Body)
}

// IsNamespaceDeleted reports whether the namespace of the pod is known to be in deletion. Kubernetes then deletes the
// pods first, and the StatefulSet shows nothing of it.
func (a API) IsNamespaceDeleted(ctx context.Context) bool {
	response, err := a.get(ctx, "api/v1", "")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var namespace struct {
		Status struct {
			Phase string `json:"phase"`
		} `json:"status"`
	}
	return json.NewDecoder(response.Body).Decode(&namespace) == nil && namespace.Status.Phase == "Terminating"
}

// get asks for the namespace of the pod, or for an object in it.
func (a API) get(ctx context.Context, group, object string) (_ *http.Response, err error) {
	if a.Host == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set: --statefulset works only in Kubernetes")
	}
	var files [3][]byte
	for i, name := range []string{"token", "namespace", "ca.crt"} {
		if files[i], err = os.ReadFile(filepath.Join(a.Account, name)); err != nil {
			return nil, fmt.Errorf("the pod needs a service account: %w", err)
		}
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(files[2])
	client := http.Client{Timeout: podTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	url := fmt.Sprintf("https://%s/%s/namespaces/%s%s", net.JoinHostPort(a.Host, a.Port), group, strings.TrimSpace(string(files[1])), object)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(files[0])))
	return client.Do(request)
}

// readPods parses a StatefulSet (apps/v1).
func readPods(in io.Reader) (Pods, error) {
	var set struct {
		Metadata struct {
			DeletionTimestamp string `json:"deletionTimestamp"`
		} `json:"metadata"`
		Spec *struct {
			Replicas *int `json:"replicas"`
			Ordinals struct {
				Start int `json:"start"`
			} `json:"ordinals"`
		} `json:"spec"`
		Status struct {
			Replicas      int `json:"replicas"`
			ReadyReplicas int `json:"readyReplicas"`
		} `json:"status"`
	}
	if err := json.NewDecoder(in).Decode(&set); err != nil || set.Spec == nil || set.Spec.Replicas == nil {
		return Pods{}, fmt.Errorf("the Kubernetes API has not answered with a StatefulSet: %w", cmp.Or(err, errors.New("it has no spec.replicas")))
	}
	first := set.Spec.Ordinals.Start
	return Pods{
		First:   first,
		End:     first + *set.Spec.Replicas,
		Running: set.Status.Replicas,
		Ready:   set.Status.ReadyReplicas,
		Deleted: set.Metadata.DeletionTimestamp != "",
	}, nil
}
