package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	v2 "github.com/okapi-kv/okapi/internal/etcd/v2"
)

// v2Member is a member as this API shows it (etcdserver/etcdhttp/httptypes/member.go).
type v2Member struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
}

func memberID(id uint64) string { return strconv.FormatUint(id, 16) }

func v2MemberOf(m *pb.Member) v2Member {
	return v2Member{
		ID:         memberID(m.GetID()),
		Name:       m.GetName(),
		PeerURLs:   append([]string{}, m.GetPeerURLs()...),
		ClientURLs: append([]string{}, m.GetClientURLs()...),
	}
}

// serveMembers answers a request for /v2/members.
func (s *v2Server) serveMembers(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET", "POST", "DELETE", "PUT") {
		return
	}
	status, body, err := s.members(w, r)
	if err != nil {
		failV2(w, err)
		return
	}
	answerV2(w, status, body)
}

// members carries out a request about members.
func (s *v2Server) members(w http.ResponseWriter, r *http.Request) (int, any, error) {
	name := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/v2/members"), "/")
	ctx, err := s.identify(r)
	if err != nil {
		s.kv.audit.noteRefusal(r.Context(), s.kv.authn, memberChangeOf(r.Method, name), err)
		return 0, nil, err
	}
	switch r.Method {
	case http.MethodGet:
		body, err := s.listMembers(ctx, name)
		return http.StatusOK, body, err
	case http.MethodPost:
		urls, err := s.peerURLs(w, r)
		if err != nil {
			return 0, nil, err
		}
		added, err := s.cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: urls})
		return http.StatusCreated, v2MemberOf(added.GetMember()), err
	}
	return http.StatusNoContent, nil, s.changeMember(ctx, w, r, name)
}

// changeMember removes the member in a request, or changes its URLs.
func (s *v2Server) changeMember(ctx context.Context, w http.ResponseWriter, r *http.Request, name string) error {
	id, err := strconv.ParseUint(name, 16, 64)
	switch {
	case name == "":
		return &httpError{status: http.StatusMethodNotAllowed}
	case err != nil:
	case r.Method == http.MethodDelete:
		_, err = s.cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
	default:
		var urls []string
		if urls, err = s.peerURLs(w, r); err == nil {
			_, err = s.cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: id, PeerURLs: urls})
		}
	}
	if errors.Is(err, strconv.ErrSyntax) || errors.Is(err, strconv.ErrRange) || errors.Is(rpctypes.Error(err), rpctypes.ErrMemberNotFound) {
		return &httpError{http.StatusNotFound, "No such member: " + name}
	}
	return err
}

// listMembers returns all members, or the leader.
func (s *v2Server) listMembers(ctx context.Context, name string) (any, error) {
	list, err := s.cluster.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return nil, err
	}
	all := make([]v2Member, len(list.Members))
	leader := s.kv.replica.Status().LeaderID
	for i, m := range list.Members {
		all[i] = v2MemberOf(m)
		if name == "leader" && m.ID == leader {
			return all[i], nil
		}
	}
	switch name {
	case "":
		return map[string][]v2Member{"members": all}, nil
	case "leader":
		return nil, &httpError{http.StatusServiceUnavailable, "During election"}
	}
	return nil, &httpError{http.StatusNotFound, "Not found"}
}

// peerURLs returns the peer URLs in a request.
func (s *v2Server) peerURLs(w http.ResponseWriter, r *http.Request) ([]string, error) {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != "application/json" {
		return nil, &httpError{http.StatusUnsupportedMediaType, fmt.Sprintf("Bad Content-Type %s, accept application/json", r.Header.Get("Content-Type"))}
	}
	body, err := receiveBody(http.NewResponseController(w), r.Body, s.bodyBytesMax)
	if err != nil {
		return nil, &httpError{http.StatusBadRequest, status.Convert(err).Message()}
	}
	var wanted struct {
		PeerURLs []string `json:"peerURLs"`
	}
	if err := json.Unmarshal(body, &wanted); err != nil {
		return nil, &httpError{http.StatusBadRequest, err.Error()}
	}
	return wanted.PeerURLs, nil
}

// serveMachines lists the client URLs of all members.
func (s *v2Server) serveMachines(w http.ResponseWriter, r *http.Request) {
	if !allowed(w, r, "GET", "HEAD") {
		return
	}
	members, err := s.memberList(r)
	if err != nil {
		failV2(w, err)
		return
	}
	var urls []string
	for _, m := range members {
		urls = append(urls, m.ClientURLs...)
	}
	fmt.Fprint(w, strings.Join(urls, ", "))
}

// memberList returns the members, if the sender of the request may know them.
func (s *v2Server) memberList(r *http.Request) ([]*pb.Member, error) {
	ctx, err := s.identify(r)
	if err != nil {
		return nil, err
	}
	list, err := s.cluster.MemberList(ctx, &pb.MemberListRequest{})
	return list.GetMembers(), err
}

// httpError is an error that is not about keys (etcdserver/etcdhttp/httptypes/errors.go).
type httpError struct {
	status int
	text   string
}

// Error implements error.
func (e *httpError) Error() string { return e.text }

// failV2 answers a request that is not about keys with an error.
func failV2(w http.ResponseWriter, err error) {
	var own *httpError
	if !errors.As(err, &own) {
		own = &httpError{http.StatusInternalServerError, status.Convert(err).Message()}
		switch clientErr := rpctypes.Error(err); {
		case isOneOf(clientErr, rpctypes.ErrMemberExist, rpctypes.ErrPeerURLExist):
			own.status = http.StatusConflict
		case isOneOf(clientErr, rpctypes.ErrMemberBadURLs):
			own.status = http.StatusBadRequest
		case v2Error(err, 0).Code == v2.Unauthorized:
			own = &httpError{http.StatusUnauthorized, "Insufficient credentials"}
			w.Header().Set("WWW-Authenticate", `Basic realm="okapi"`)
		}
	}
	if own.status == http.StatusMethodNotAllowed {
		http.Error(w, "Method Not Allowed", own.status)
		return
	}
	answerV2(w, own.status, map[string]string{"message": own.text})
}

// answerV2 answers a request that is not about keys.
func answerV2(w http.ResponseWriter, status int, body any) {
	if body == nil {
		w.WriteHeader(status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = writeJSON(w, body)
}
