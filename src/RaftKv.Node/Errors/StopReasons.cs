using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>Why a node ends, in the words callers see.</summary>
internal static class StopReasons
{
    public static RaftKvException Stopped() =>
        new("The node was stopped.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    public static RaftKvException Stopping() =>
        new("The node is stopping.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    public static RaftKvException Removed(NodeId node) =>
        new($"Member {node} was removed from the cluster.", WriteOutcome.NotApplied) { Error = RaftKvError.Removed };

    /// <summary>
    /// A leader names no more than a member has acknowledged to it, so a member that lacks it lost what it had promised to keep; that its
    /// disk was made anew would show by its identity.
    /// </summary>
    public static RaftKvException OlderCopy(NodeId node) => new(
        $"The disk of member {node} holds less than the member acknowledged: it was replaced by an older copy, or it lost writes that it "
        + "had flushed. Restart the member. It then does not vote until the group readmits it, as after a lost disk.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    /// <summary>What the group writes could be neither read nor written by this build.</summary>
    public static RaftKvException FormatNotSpoken(NodeId node, LogFormat format, LogFormatRange spoken)
    {
        string remedy = format.IsAtLeast(spoken.Min)
            ? $"Install a build that supports {format} and restart the member"
            : $"First install an earlier build that supports {format} and a newer format on all members, and this build once that is active";
        return new RaftKvException(
            $"The group writes log format {format}, but this build of member {node} supports {spoken}. {remedy}. The data directory needs "
            + "no change.",
            WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotSpoken };
    }

    /// <summary>What is missing was never another member's, or too many members lost too much at once.</summary>
    public static RaftKvException Irreparable(string lost) => new(
        $"The log is damaged and lacks {lost}. No other member can repair it, or too few members are intact. Nothing was deleted. "
        + "Put back an intact copy of the file, start the intact members, or restore the cluster from a backup.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    public static RaftKvException Witness() => new(WitnessRefusal.Message, WriteOutcome.NotApplied) { Error = RaftKvError.Witness };

    public static RaftKvException Repairing() => new(
        "The member's log is damaged and is being repaired from the other members. Send requests to another member meanwhile.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    public static RaftKvException Rebuilding() => new(
        "The member's state is damaged or has diverged, and is being rebuilt from another member's. Send requests to another member meanwhile.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    /// <summary>To rebuild it for ever would hide what is wrong.</summary>
    /// <param name="node">The member.</param>
    /// <param name="position">The entry as of which it was compared.</param>
    /// <param name="slice">The slice, in words.</param>
    /// <param name="isUnreadable">Whether its state could not be read.</param>
    /// <param name="rebuilds">How often it was rebuilt.</param>
    public static RaftKvException DivergesAgain(NodeId node, LogPosition position, string slice, bool isUnreadable, int rebuilds) => new(
        $"The state of member {node} differs from that of the majority as of entry {position}, in the slice that begins {slice}, and was rebuilt "
        + $"{rebuilds} times since it was last verified completely. Either the state machine is not deterministic, or the "
        + "CPU, memory or disk of this member is faulty. Check the state machine and the hardware, and restart the member. It is then "
        + "rebuilt once more.",
        WriteOutcome.NotApplied) { Error = isUnreadable ? RaftKvError.Storage : RaftKvError.Faulted };

    public static RaftKvException DamagedAgain(NodeId node, StorageCorruptException damage, int rebuilds) => new(
        $"The state of member {node} is damaged ({damage.Message}), and was rebuilt {rebuilds} times since it was last verified completely. Check "
        + "the disk and the memory, and restart the member. It is then rebuilt once more.",
        WriteOutcome.NotApplied, null, damage) { Error = RaftKvError.Storage };

    /// <summary>Only a machine whose state travels can be rebuilt.</summary>
    public static RaftKvException CannotRebuild(NodeId node) => new(
        $"The state of member {node} differs from that of the majority, and its state machine does not support snapshots. Restart the "
        + "member with an empty state machine if the log is complete. Otherwise, remove the member and add it again.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    public static RaftKvException NobodyToRebuildFrom(NodeId node) => new(
        $"The state of member {node} was found to differ from that of the majority, and no other member that stores state is left to rebuild it "
        + "from. Start such a member, or restore the cluster from a backup.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    /// <summary>Names what a worker met. Storage failures keep their own sentence, which names the file.</summary>
    public static RaftKvException From(Exception met) => met switch
    {
        RaftKvException named => named,
        StorageException storage => new RaftKvException(
            $"The node faulted because its storage failed: {storage.Message}", WriteOutcome.NotApplied, null, storage)
        { Error = RaftKvError.Storage },
        _ => new RaftKvException($"The node faulted: {met.Message}", WriteOutcome.NotApplied, null, met) { Error = RaftKvError.Faulted },
    };
}
