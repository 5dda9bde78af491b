"""Health verdicts: live, ready and quorum. Each verdict is a pure function of snapshots and an instant."""
