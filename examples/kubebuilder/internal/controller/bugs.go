package controller

// A Bug is a classic mistake that the reconciler makes on request. None shows in an undisturbed run.
type Bug string

const (
	// EarlyRelease removes the finalizer before the clean-up.
	EarlyRelease Bug = "early-release"
	// EarlyStatus sets observedGeneration before the work, and then trusts it.
	EarlyStatus Bug = "early-status"
	// TrustedCache asks the cache whether an object with a generated name exists.
	TrustedCache Bug = "trusted-cache"
	// MissingOwns does not reconcile when the Service changes.
	MissingOwns Bug = "missing-owns"
	// LostRestart restarts the pods only in the pass that changes their ConfigMap.
	LostRestart Bug = "lost-restart"
	// TwoPasswords gives the client the password of this pass, and not the stored one.
	TwoPasswords Bug = "two-passwords"
)

// Bugs lists all of them.
var Bugs = []Bug{EarlyRelease, EarlyStatus, TrustedCache, MissingOwns, LostRestart, TwoPasswords}
