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

// replace has members of a restless group ask for their release, as those with a damaged copy do: some while they run, others when
// they are down. One that is released closes, or drops its copy if it is closed. One that starts again has given up asking.
func (s *simulation) replace() error {
	if a := s.someone(); s.restless && s.chance(80) && a.host != nil {
		s.asking[a.id] = 0
	}
	for _, id := range s.ids() {
		a := s.actors[id]
		if _, asks := s.asking[id]; !asks {
			continue
		}
		closed, free := a.host == nil, false
		if !closed {
			s.asking[id] = a.member.log.hard.Term
		}
		for _, other := range s.ids() {
			if asked := s.actors[other]; asked.host != nil && !asked.held {
				asked.host.Release(theGroup, id, s.asking[id], closed, func(said bool) { free = free || said })
			}
		}
		err := s.settle()
		switch {
		case err == nil && closed && free:
			a.begins, s.down[id] = nil, 0
			s.replaced++
			err = a.dropGroup()
		case err == nil && !closed && (free || s.chance(100)):
			s.down[id] = 1 + s.random.IntN(60)
			err = a.crash(s.random, 100)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
