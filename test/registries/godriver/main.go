// Command godriver lets test/registries use go-zero and the Go client of Nacos. ../driver_test.go describes its
// input and output.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/nacos-group/nacos-sdk-go/v2/clients"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/config_client"
	"github.com/nacos-group/nacos-sdk-go/v2/clients/naming_client"
	"github.com/nacos-group/nacos-sdk-go/v2/common/constant"
	"github.com/nacos-group/nacos-sdk-go/v2/model"
	"github.com/nacos-group/nacos-sdk-go/v2/vo"
	"github.com/zeromicro/go-zero/core/discov"
)

// driver has the clients of one login. Each connects at its first use.
type driver struct {
	namespace, group string
	naming           func() (naming_client.INamingClient, error)
	config           func() (config_client.IConfigClient, error)
	publisher        *discov.Publisher
}

func main() {
	var d driver
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fields := strings.Split(lines.Text(), "\t")
		result, err := d.run(fields[0], fields[1], fields[2:])
		if err != nil {
			result = fmt.Sprintf("error %q", err)
		}
		report("result", result)
	}
}

func report(topic string, value any) { fmt.Printf("@%s\t%v\n", topic, value) }

func (d *driver) run(command, name string, args []string) (any, error) {
	switch command {
	case "connect":
		d.connect(name, args)
		return true, nil
	case "go-zero":
		return true, d.runGoZero(name, args)
	case "publish", "cas", "get", "remove", "listen":
		return d.runConfig(command, name, args)
	}
	return d.runNaming(command, name, args)
}

func (d *driver) connect(servers string, args []string) {
	d.namespace, d.group = args[2], args[3]
	p := vo.NacosClientParam{ClientConfig: &constant.ClientConfig{
		Username: args[0], Password: args[1], NamespaceId: d.namespace, TimeoutMs: 10_000, CacheDir: "cache", LogDir: "logs",
		LogLevel: "warn", AppendToStdout: true, NotLoadCacheAtStart: true, UpdateCacheWhenEmpty: true, DisableUseSnapShot: true,
	}}
	for server := range strings.SplitSeq(servers, ",") {
		at := netip.MustParseAddrPort(server)
		p.ServerConfigs = append(p.ServerConfigs, *constant.NewServerConfig(at.Addr().String(), uint64(at.Port())))
	}
	d.naming = sync.OnceValues(func() (naming_client.INamingClient, error) { return clients.NewNamingClient(p) })
	d.config = sync.OnceValues(func() (config_client.IConfigClient, error) { return clients.NewConfigClient(p) })
}

func (d *driver) runConfig(command, name string, args []string) (any, error) {
	c, err := d.config()
	if err != nil {
		return nil, err
	}
	p := vo.ConfigParam{DataId: name, Group: d.group}
	switch command {
	case "get":
		return c.GetConfig(p)
	case "remove":
		return c.DeleteConfig(p)
	case "listen":
		p.OnChange = func(_, _, _, content string) { report(name, content) }
		return true, c.ListenConfig(p)
	case "cas":
		p.CasMd5 = args[1]
	}
	p.Content = args[0]
	return c.PublishConfig(p)
}

func (d *driver) runNaming(command, name string, args []string) (any, error) {
	c, err := d.naming()
	if err != nil {
		return nil, err
	}
	var all []vo.RegisterInstanceParam
	for _, text := range args {
		all = append(all, d.parse(name, text))
	}
	switch command {
	case "register":
		return c.RegisterInstance(all[0])
	case "batch":
		return c.BatchRegisterInstance(vo.BatchRegisterInstanceParam{ServiceName: name, GroupName: d.group, Instances: all})
	case "deregister":
		return c.DeregisterInstance(vo.DeregisterInstanceParam{
			ServiceName: name, GroupName: d.group, Ip: all[0].Ip, Port: all[0].Port, Cluster: all[0].ClusterName, Ephemeral: all[0].Ephemeral,
		})
	case "list":
		found, err := c.SelectAllInstances(vo.SelectAllInstancesParam{ServiceName: name, GroupName: d.group})
		return format(found), err
	case "subscribe":
		changed := func(found []model.Instance, _ error) { report(name, format(found)) }
		return true, c.Subscribe(&vo.SubscribeParam{ServiceName: name, GroupName: d.group, SubscribeCallback: changed})
	case "services":
		page, err := c.GetAllServicesInfo(vo.GetAllServiceInfoParam{NameSpace: d.namespace, GroupName: d.group, PageNo: 1, PageSize: 100})
		return strings.Join(page.Doms, "\t"), err
	}
	return nil, fmt.Errorf("unknown command %s", command)
}

func (d *driver) parse(service, text string) vo.RegisterInstanceParam {
	in, note := vo.RegisterInstanceParam{ServiceName: service, GroupName: d.group}, ""
	if _, err := fmt.Sscan(text, &in.Ip, &in.Port, &in.Weight, &in.ClusterName, &in.Healthy, &in.Enable, &in.Ephemeral, &note); err != nil {
		log.Fatalf("parse %q: %v", text, err)
	}
	key, value, _ := strings.Cut(note, "=")
	in.Metadata = map[string]string{key: value}
	return in
}

func format(instances []model.Instance) string {
	var all []string
	for _, in := range instances {
		text := fmt.Sprintf("%s %d %.3f %s %t %t %t", in.Ip, in.Port, in.Weight, in.ClusterName, in.Healthy, in.Enable, in.Ephemeral)
		for key, value := range in.Metadata {
			text += " " + key + "=" + value
		}
		all = append(all, text)
	}
	return strings.Join(all, "\t")
}
