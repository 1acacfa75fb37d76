package server

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

func (m *machine) nacos(offset int) string { return m.port(nacosPort + offset) }

// nacosClient is a gRPC connection that answers pushes, and does nothing else.
type nacosClient struct {
	t      *testing.T
	conn   *grpc.ClientConn
	pushes chan string
	paused chan struct{} // close it to stop answering
	token  string
}

func (m *machine) dialNacos() *nacosClient {
	t := m.site.t
	c := &nacosClient{t, dialEtcd(t, m.nacos(1000)), make(chan string, 1000), make(chan struct{}), ""}
	t.Cleanup(c.close)
	stream, err := c.conn.NewStream(context.WithoutCancel(t.Context()), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/BiRequestStream/requestBiStream")
	must(t, err)
	go func() {
		for push := new(emptypb.Empty); stream.RecvMsg(push) == nil; {
			c.pushes <- string(push.ProtoReflect().GetUnknown())
			select {
			case <-c.paused:
			default:
				_ = stream.SendMsg(nacosPayload("Response", "", "{}"))
			}
		}
	}()
	return c
}

func nacosPayload(kind, token, body string) *emptypb.Empty {
	field := func(n protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), value)
	}
	p, login := new(emptypb.Empty), field(7, append(field(1, []byte("accessToken")), field(2, []byte(token))...))
	p.ProtoReflect().SetUnknown(append(field(2, append(field(3, []byte(kind)), login...)), field(3, field(2, []byte(body)))...))
	return p
}

func (c *nacosClient) call(kind, body string) string {
	response := new(emptypb.Empty)
	if err := c.conn.Invoke(c.t.Context(), "/Request/request", nacosPayload(kind, c.token, body), response); err != nil {
		return err.Error()
	}
	return string(response.ProtoReflect().GetUnknown())
}

func (c *nacosClient) want(kind, body, want string) {
	c.t.Helper()
	if got := c.call(kind, body); !strings.Contains(got, want) {
		c.t.Fatalf("%s %.200s: %s, want %s", kind, body, got, want)
	}
}

// wantPush checks the pushes up to a second from now.
func (c *nacosClient) wantPush(want string) {
	c.t.Helper()
	time.Sleep(time.Second)
	synctest.Wait()
	var got strings.Builder
	for len(c.pushes) > 0 {
		got.WriteString(<-c.pushes)
	}
	if !strings.Contains(got.String(), want) {
		c.t.Fatalf("pushes: %s, want %s", got.String(), want)
	}
}

func (c *nacosClient) close() { _ = c.conn.Close() }

// wantPorts checks the ports of the service web, such as [1 2].
func (m *machine) wantPorts(when, want string) {
	m.site.t.Helper()
	var list struct{ Hosts []struct{ Port int } }
	response, ports := m.ask("GET ns/instance/list?serviceName=web"), []int{}
	err := json.Unmarshal([]byte(strings.TrimPrefix(response, "200")), &list)
	for _, h := range list.Hosts {
		ports = append(ports, h.Port)
	}
	if err != nil || fmt.Sprint(ports) != want {
		m.site.t.Fatalf("%s, %v has %s, want the ports %s", when, m, response, want)
	}
}
