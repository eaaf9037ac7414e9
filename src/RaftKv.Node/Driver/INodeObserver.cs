using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Receives a driver's events. The driver's behavior does not depend on it.</summary>
internal interface INodeObserver
{
    /// <summary>The core has raised an event.</summary>
    void Happened(RaftEvent happening);

    /// <summary>A snapshot from another member has replaced the state and the log.</summary>
    void Installed(LogPosition position);

    /// <summary>A snapshot could not be fetched. The fetch will be retried.</summary>
    void InstallFailed(string reason);

    /// <summary>The entry that activates a newer log format is committed.</summary>
    void FormatActivated(LogFormat format, LogIndex index)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>
    /// This member is configured to bootstrap the group, but the group already exists and does not include it. The member waits to be added.
    /// </summary>
    /// <param name="members">The group's members.</param>
    void NotAdmitted(Configuration members)
    {
        // Optional: for logging.
    }

    /// <summary>Members have lost their data, so no leader can be elected until an operator intervenes.</summary>
    /// <param name="reason">The cause and the remedy, as full sentences.</param>
    void Stalled(string reason)
    {
        // Optional: for logging.
    }

    /// <summary>Called on the leader when automatic membership has appended a change or started a leadership transfer.</summary>
    /// <param name="decision">The action and its reason, as one sentence.</param>
    void MembershipDecided(string decision)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>The member's application has drained, but other members that shut down still need it for their quorum.</summary>
    /// <param name="members">Those members, formatted for the log.</param>
    internal void StopDelayedForQuorum(string members)
    {
        // Only logged.
    }

    /// <summary>The member is a voter and stops, although the voters that keep running are not a quorum.</summary>
    /// <param name="members">The voters that are not running, including this one, formatted for the log.</param>
    internal void StopEndsQuorum(string members)
    {
        // Only logged.
    }

    /// <summary>Called on the leader when the cluster becomes degraded, is degraded in a different way, or recovers.</summary>
    void HealthChanged(ClusterHealth health)
    {
        // Optional: for logging.
    }

    /// <summary>Called on the leader when a member has disappeared unannounced, or the cluster stays degraded for longer than a restart.</summary>
    internal void DegradationNeedsAttention(ClusterHealth health)
    {
        // Only logged.
    }

    /// <summary>The member has had no leader for longer than a failover or a start takes.</summary>
    internal void LeaderStaysUnknown(Term term)
    {
        // Only logged.
    }

    /// <summary>The log is damaged and needs other members for its repair.</summary>
    void LogDamaged(Persistence.GroupDamage damage);

    /// <summary>The log is repaired, or it was discarded so that the member can be readmitted.</summary>
    void LogMended();

    /// <summary>A slice of the local state matches the majority's.</summary>
    void StateConfirmed(LogPosition position)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>A slice of the local state differs from the majority's, so the state must be rebuilt.</summary>
    /// <param name="position">The entry at which the states were compared.</param>
    /// <param name="slice">A description of the slice.</param>
    void StateDiverged(LogPosition position, string slice)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>Called on the leader when the members' states differ and none has a majority, so the correct state is unknown.</summary>
    /// <param name="position">The entry at which the states were compared.</param>
    /// <param name="held">A description of each member's digest.</param>
    void StateDisputed(LogPosition position, string held)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>A slice of the local state cannot be read.</summary>
    /// <param name="position">The entry at which the slice was to be compared.</param>
    /// <param name="damage">A description of the damage.</param>
    void StateDamaged(LogPosition position, string damage)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>The state machine has reported damage (<see cref="IStoreIntegrity.DetectedCorruption"/>).</summary>
    /// <param name="damage">The file, the offset and the defect.</param>
    /// <param name="willRebuild">Whether a rebuild of the state starts now. False while this member is the only voter that stores data.</param>
    internal void DamageReported(string damage, bool willRebuild)
    {
        // Optional.
    }

    /// <summary>This full member lacks commands, because it was a witness or has received a witness's entries.</summary>
    internal void DataMissing()
    {
        // Optional.
    }

    /// <summary>A snapshot from another member has replaced the untrusted local state.</summary>
    void StateRebuilt(LogPosition position)
    {
        // Optional: for logging and metrics.
    }

    /// <summary>The driver has stopped permanently.</summary>
    void Stopped(RaftKvException reason);
}
