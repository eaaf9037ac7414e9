using System.ComponentModel;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>Hears what happens inside a driver. Nothing depends on it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface INodeObserver
{
    /// <summary>The core tells of a transition.</summary>
    void Happened(RaftEvent happening);

    /// <summary>State of another member took the place of machine and log.</summary>
    void Installed(LogPosition position);

    /// <summary>State could not be fetched from another member; it will be tried again.</summary>
    void InstallFailed(string reason);

    /// <summary>The group's members write in a newer format from an entry on that is committed.</summary>
    void FormatActivated(LogFormat format, LogIndex index)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>This member was told to found the group, which exists without it: it waits to be added.</summary>
    /// <param name="members">Who belongs to it.</param>
    void NotAdmitted(Configuration members)
    {
        // Only of interest to those who tell.
    }

    /// <summary>No leader is to be expected unless somebody acts, because members have lost their data.</summary>
    /// <param name="reason">Why, and what can be done, in sentences.</param>
    void Stalled(string reason)
    {
        // Only of interest to those who tell.
    }

    /// <summary>Told where this member leads: automatic membership has appended a change, or begun to hand leadership over.</summary>
    /// <param name="decision">What it does and why, as one sentence.</param>
    void MembershipDecided(string decision)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>The member's application has drained, but other members that shut down still need it for their quorum.</summary>
    /// <param name="members">Those members, in words.</param>
    internal void StaysForOthers(string members)
    {
        // Only logged.
    }

    /// <summary>Told where this member leads: the cluster is degraded, or in another way than before, or not any more.</summary>
    void HealthChanged(ClusterHealth health)
    {
        // Only of interest to those who tell.
    }

    /// <summary>Damage in the log waits for the help of other members.</summary>
    void LogDamaged(Persistence.GroupDamage damage);

    /// <summary>What damage took from the log is there again, or was given up for another admission.</summary>
    void LogMended();

    /// <summary>A slice of the own state is what the majority's is.</summary>
    void StateConfirmed(LogPosition position)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>A slice of the own state is not what the majority's is: the member is to be rebuilt.</summary>
    /// <param name="position">The entry as of which the members were compared.</param>
    /// <param name="slice">The slice, in words.</param>
    void StateDiverged(LogPosition position, string slice)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>Told where this member leads: the members' states differ, and none of them is a majority's, so nobody knows who is right.</summary>
    /// <param name="position">The entry as of which the members were compared.</param>
    /// <param name="held">Who holds what, in words.</param>
    void StateDisputed(LogPosition position, string held)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>A slice of the own state cannot be read.</summary>
    /// <param name="position">The entry as of which it was to be compared.</param>
    /// <param name="damage">Why, in words.</param>
    void StateDamaged(LogPosition position, string damage)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>The state machine has reported damage (<see cref="IDamageAwareMachine.Damage"/>).</summary>
    /// <param name="damage">The file, the offset and the defect.</param>
    /// <param name="isRebuilt">Whether the state is now rebuilt. It is not while this member is the only voter that stores data.</param>
    internal void DamageReported(string damage, bool isRebuilt)
    {
        // Optional.
    }

    /// <summary>Another member's state took the place of the own one, which was not to be trusted.</summary>
    void StateRebuilt(LogPosition position)
    {
        // Only of interest to those who tell or count.
    }

    /// <summary>The driver has stopped for good.</summary>
    void Stopped(RaftKvException reason);
}
