package metrics

// sealed writes the state of encrypted vhosts.
func (s *Server) sealed(p *page) {
	states := s.Keys.States()
	if len(states) == 0 {
		return
	}
	const open = "warren_encrypted_vhost_open"
	p.head(open, gauge, "Whether this node has the keys of an encrypted vhost")
	for _, v := range states {
		is := 0.0
		if v.Err == nil {
			is = 1
		}
		p.series(open, label("vhost", v.VHost), is)
	}
	p.one("warren_sealed_messages_refused_total", counter, "Encrypted messages that failed their integrity check, and were not delivered", float64(s.Keys.Refused()))
}
