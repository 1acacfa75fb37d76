package config

import "net/netip"

// Proxies returns the TrustedProxies of a Config that was validated.
func (c *Config) Proxies() []netip.Prefix { return networks(c.TrustedProxies) }

func (v *validator) networks(flag string, texts []string) {
	for _, raw := range texts {
		_, err := network(raw)
		v.problem(err == nil, flag, "%s: want an address or a network, such as 10.0.0.5 or 10.1.0.0/16", raw)
	}
}

func networks(texts []string) (all []netip.Prefix) {
	for _, raw := range texts {
		if n, err := network(raw); err == nil {
			all = append(all, n)
		}
	}
	return all
}

// network parses an address or a network.
func network(raw string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(raw); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), nil
	}
	n, err := netip.ParsePrefix(raw)
	return n.Masked(), err
}
