package command

// Flow returns whose share a request uses, as a fair.Flow. The user of a ZooKeeper client is its first login.
func (c *Caller) Flow() (f struct{ User, Connection string }) {
	f.User, f.Connection = c.User, c.Connection
	for _, id := range c.Identities {
		if f.User == "" && id.Scheme != "ip" {
			f.User = id.ID
		}
	}
	return f
}
