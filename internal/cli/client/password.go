package client

import (
	"fmt"
	"strings"
)

// lacksPassword reports whether a user is named without a password.
func lacksPassword(user string) bool { return user != "" && !strings.Contains(user, ":") }

// askPasswords asks for the passwords that the settings do not have.
func (c *Client) askPasswords() error {
	for _, one := range []struct {
		setting string
		user    *string
	}{{userSetting, &c.User}, {zooKeeperUserSetting, &c.ZooKeeperUser}} {
		if !lacksPassword(*one.user) {
			continue
		}
		if c.AskPassword == nil {
			return fmt.Errorf("--%s %s has no password", one.setting, *one.user)
		}
		password, err := c.AskPassword(fmt.Sprintf("%s in %s", *one.user, c.Cluster()))
		if err != nil {
			return fmt.Errorf("--%s %s has no password: %w. Put name:password into %s", one.setting, *one.user, err, variable(one.setting))
		}
		*one.user += ":" + password
	}
	return nil
}
