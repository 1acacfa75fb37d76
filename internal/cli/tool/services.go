package tool

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/cli/client"
)

func servicesCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "services [NAME]",
		Short: "Show registered services and their instances",
		Long: `services shows the instances of the services that are registered at and below a znode (/dubbo) or in keys that begin alike (key:svc/), or of all services.
It knows the layouts of Dubbo, Curator, Spring Cloud, gRPC, CoreDNS, Kafka, Patroni and others. With -o json you also get the entry, weight, zone, version and tags of each instance.`,
	}
	var r readFlags
	return command(groupLocks, c, func(*session) { r.addStale(c.Flags()) }, func(ctx context.Context, s *session, args []string) error {
		query, err := r.ownersAt(c, args)
		if err != nil {
			return err
		}
		table, partial := s.list("SERVICE", "LAYOUT", "STATUS", "ENDPOINTS", "SINCE"), false
		err = client.Lines(ctx, &s.Client, "services?"+query.Encode(), nil, func(service *api.Service) error {
			partial = partial || service.Partial
			return serviceRows(table, service)
		})
		if err != nil {
			return err
		}
		if err = table.end(); err == nil && partial {
			fmt.Fprintln(c.ErrOrStderr(), "There are too many entries that do not expire, and some are left out. Give a longer NAME to see them.")
		}
		return err
	})
}

// serviceRows prints a service. A table has a line for each instance. Other formats have one value for the service.
func serviceRows(table *list, service *api.Service) error {
	if table.session.format != formatTable {
		return table.row(service)
	}
	for i := range service.Instances {
		in := &service.Instances[i]
		status, since := in.Status, "-"
		if role := in.Tags["role"]; role != "" {
			status += " (" + role + ")"
		}
		if !in.Since.IsZero() {
			since = moment(in.Since)
		}
		// Without an endpoint, the name of the entry says where to look.
		endpoints := cmp.Or(strings.Join(in.Endpoints, " "), in.Name.String())
		if err := table.row(service, service.Name, service.Layout, status, endpoints, since); err != nil {
			return err
		}
	}
	return nil
}
