package kubernetes

import (
	"fmt"
	"testing"
)

// TestManagers: the last program that has changed an object is first. Entries without a time or a name are left out.
func TestManagers(t *testing.T) {
	o, _ := Decode([]byte(`{"apiVersion":"example.com/v1","kind":"Backup","metadata":{"uid":"1","managedFields":[
		{"manager":"kubectl-create","time":"2026-12-24T20:04:53Z"}, {"manager":"controller","subresource":"status","time":"2026-12-24T21:00:00Z"}, {"manager":"old"}, 7]}}`))
	text := ""
	for _, m := range o.Managers() {
		text += fmt.Sprintf("%s %s %s\n", m.Name, m.Subresource, m.Time.Format("15:04"))
	}
	if text != "controller status 21:00\nkubectl-create  20:04\n" {
		t.Errorf("the managers are\n%s", text)
	}
	if o, _ := Decode([]byte(`{"apiVersion":"v1","kind":"Pod","metadata":{"uid":"1"}}`)); len(o.Managers()) > 0 {
		t.Errorf("an object without managers has %v", o.Managers())
	}
}
