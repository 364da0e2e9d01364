package raftlog

import "slices"

// move has a restless group shrink to one voter and grow again. Whoever counts as having left drops its copy at once, as cluster/copies does.
func (s *simulation) move() error {
	if !s.restless {
		return nil
	}
	ids := s.ids()
	for _, id := range ids {
		if a := s.actors[id]; a.host != nil && !slices.Contains(s.voters, id) && a.host.Left(theGroup) && !a.member.log.blank() {
			if err := a.empty(s.random); err != nil {
				return err
			}
		}
	}
	if s.chance(120) {
		s.changes++
		s.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
		s.voters = ids[:1+s.random.IntN(len(ids))]
	}
	return s.wish()
}
