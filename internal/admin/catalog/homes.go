package catalog

import "time"

// homes remembers the root that each label stands for. If production loses all its instances, its name must not lead to
// those of a test. And a provider that visits the default root must not take the name with it. So a label changes its
// home only after homeHold.
type homes struct {
	rootOf map[string]string
	// awaySince has the labels whose home is empty, or is hidden by the default root.
	awaySince map[string]time.Time
	sweptAt   time.Time
}

const (
	homeHold = time.Hour
	// awayMax bounds the memory for names that are used once. Further labels lose their home at once.
	awayMax = 100_000
)

// note records that the entries of a label have changed.
func (h *homes) note(label string, g *group) {
	home, hasHome := h.rootOf[label]
	root, isClear := g.plainRoot()
	switch _, wasAway := h.awaySince[label]; {
	case !hasHome && isClear:
		h.rootOf[label] = root
	case !hasHome:
	case g.byRoot.has(home) && (root == home || !isClear):
		delete(h.awaySince, label)
	case wasAway:
	case len(h.awaySince) < awayMax:
		h.awaySince[label] = time.Now()
	default:
		delete(h.rootOf, label)
	}
}

// isEmpty reports whether a label has a home without entries.
func (h *homes) isEmpty(label string, g *group) bool {
	home, hasHome := h.rootOf[label]
	return hasHome && !g.byRoot.has(home)
}

// maybeExpire forgets the homes whose time is over, and adds their labels. It looks once a minute.
func (h *homes) maybeExpire(labels map[string]bool) {
	if time.Since(h.sweptAt) < time.Minute {
		return
	}
	h.sweptAt = time.Now()
	for label, since := range h.awaySince {
		if h.sweptAt.Sub(since) >= homeHold {
			delete(h.rootOf, label)
			delete(h.awaySince, label)
			labels[label] = true
		}
	}
}
