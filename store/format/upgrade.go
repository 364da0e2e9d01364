package format

import "context"

// Upgrade moves a broker to the newest format that its program knows.
type Upgrade interface {
	// Format returns the format in force. It only rises. Format is called often.
	Format() Version
	// Raised is called when the log of a group has switched to a format. It does not block.
	Raised(Version)
	// Held returns, as sentences, what blocks the upgrade to the newest format; none if nothing does.
	Held() []string
	// Finalise switches to the newest format. It cannot be undone.
	Finalise(ctx context.Context) error
}

// Done is the Upgrade of a broker that stores nothing: it begins with the newest format.
type Done struct{}

// Format implements Upgrade.
func (Done) Format() Version { return Newest }

// Raised implements Upgrade.
func (Done) Raised(Version) {}

// Held implements Upgrade.
func (Done) Held() []string { return nil }

// Finalise implements Upgrade.
func (Done) Finalise(context.Context) error { return nil }
