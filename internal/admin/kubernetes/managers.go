package kubernetes

import (
	"slices"
	"time"
)

// Manager is a program that has set fields of an object.
type Manager struct {
	Name string // such as kubectl-edit or kube-controller-manager
	Time time.Time
	// Subresource is the part of the object that it has set, such as status; empty for the object itself.
	Subresource string
}

// Managers returns the programs that have set fields, as the API server has recorded them. The latest one is first.
func (o *Object) Managers() (all []Manager) {
	meta, _ := o.fields["metadata"].(map[string]any)
	entries, _ := meta["managedFields"].([]any)
	for _, one := range entries {
		entry, _ := one.(map[string]any)
		m := Manager{}
		m.Name, _ = entry["manager"].(string)
		m.Subresource, _ = entry["subresource"].(string)
		text, _ := entry["time"].(string)
		at, err := time.Parse(time.RFC3339, text)
		if m.Time = at; m.Name != "" && err == nil {
			all = append(all, m)
		}
	}
	slices.SortStableFunc(all, func(a, b Manager) int { return b.Time.Compare(a.Time) })
	return all
}
