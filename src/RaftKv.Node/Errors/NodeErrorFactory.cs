using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node;

/// <summary>The errors that callers get when a node has stopped or cannot serve requests.</summary>
internal static class NodeErrorFactory
{
    /// <summary>What the operator can do about a damaged store that cannot be rebuilt.</summary>
    public const string OnlyCopyAdvice = "No other voter has the data. Stop the member, copy the readable data with `raftkv salvage`, and restore "
        + "that copy or a backup into a new directory with `raftkv snapshot restore`";

    /// <summary>What to do about files of a data directory that are missing or too old.</summary>
    public const string LostFilesAdvice =
        "Put the current files back. If they are lost, " + ReplaceDirectoryAdvice;

    /// <summary>What to do about a data directory that cannot be used again. The text continues a sentence.</summary>
    public const string ReplaceDirectoryAdvice =
        "move the data directory aside and keep it. If the other members have a quorum, start the member with an empty directory, and they will "
        + "resend the data. Otherwise restore a backup. " + SalvageAdvice;

    /// <summary>Replaces <see cref="ReplaceDirectoryAdvice"/> for one group of a host, whose directory also holds the other groups.</summary>
    public const string ReplaceGroupAdvice =
        "copy the data directory, but leave it in place for the other groups. If this group's other members have a quorum, call ForgetGroupAsync "
        + "and JoinGroupAsync, and they will resend the data.";

    public const string SalvageAdvice = "Without a backup, raftkv salvage recovers what is readable of a key-value store and its log.";

    public static RaftKvException Stopped() =>
        new("The node was stopped.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    public static RaftKvException RejectedAfterStop(RaftKvException stopReason) =>
        new(stopReason.Message, WriteOutcome.NotApplied, null, stopReason) { Error = stopReason.Error };

    public static RaftKvException Stopping() =>
        new("The node is stopping.", WriteOutcome.NotApplied) { Error = RaftKvError.Stopped };

    public static RaftKvException RemovedFromCluster(NodeId node) =>
        new($"Member {node} was removed from the cluster.", WriteOutcome.NotApplied) { Error = RaftKvError.Removed };

    /// <summary>
    /// The error for a member that has lost acknowledged entries. A leader never sends a commit index beyond what a member has acknowledged, so a log
    /// that lacks that index proves the loss. A wiped disk would have a new incarnation instead.
    /// </summary>
    public static RaftKvException LostAcknowledgedEntries(NodeId node) => new(
        $"The disk of member {node} holds less data than the member acknowledged: it was replaced by an older copy, or it lost writes that it had "
        + "flushed. Restart the member. It will not vote until the group readmits it.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    /// <summary>This build can neither read nor write the group's log format.</summary>
    public static RaftKvException FormatNotSupported(NodeId node, LogFormat format, LogFormatRange supportedFormats)
    {
        string remedy = format.IsAtLeast(supportedFormats.Min)
            ? $"Install a build that supports {format} and restart the member"
            : $"On all members, first install an earlier build that supports both {format} and a newer format. Install this build once the newer "
                + "format is active";
        return new RaftKvException(
            $"The group writes log format {format}, but this build of member {node} supports {supportedFormats}. {remedy}. The data directory needs "
            + "no change.",
            WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotSpoken };
    }

    /// <summary>As <see cref="FormatNotSupported"/>, for an entry or a snapshot that may be older than the group's active format.</summary>
    public static RaftKvException EntryFormatNotSupported(NodeId node, LogFormat format, LogFormatRange supportedFormats) =>
        format.Machine >= supportedFormats.Min.Machine ? FormatNotSupported(node, format, supportedFormats) : new(
            $"Member {node} must read log entries or a snapshot of format {format}, but this build supports {supportedFormats}. Activating a newer "
            + $"format does not convert older entries. Restart the member with a build that has FormatMin {format.Machine}. Raise FormatMin only "
            + "after every member has written a checkpoint in the newer format, and has released the log before it. The data directory needs no "
            + "change.",
            WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotSpoken };

    /// <summary>No other member has the missing entries, or too many members were damaged at once.</summary>
    public static RaftKvException IrreparableLog(string lossDescription) => new(
        $"The log is damaged and lacks {lossDescription}. No other member can repair it, or too few members are intact. Nothing was deleted. "
        + "Put back an intact copy of the file, start the intact members, or restore the cluster from a backup. " + SalvageAdvice,
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    public static RaftKvException RejectedByWitness() => new(WitnessErrorText.Message, WriteOutcome.NotApplied) { Error = RaftKvError.Witness };

    /// <summary>What to do if no leader appears that could readmit a member.</summary>
    public static string DescribeStalledRepair(NodeId node, bool sharesHost) =>
        $"Member {node} has lost all or part of its log, and waits for a leader that the other voters elect without it. Start them. If they are no "
        + "quorum, as in a cluster of two voters, stop this member and replace its log's folder with the current, intact one. Damaged files "
        + "are kept in that folder, possibly as *.damaged. If the log is lost permanently, restore a backup, or "
        + QuorumLossDiagnosis.RecoveryAdvice("an intact voter", sharesHost);

    /// <summary>Why a group that this host has forgotten has no leader.</summary>
    public static string DescribeForgottenGroup(NodeId node, GroupId group) =>
        $"Host {node} has forgotten group {group}, and waits until a leader of that group adds it. It never bootstraps the group again, because "
        + "another host could return with the old data. If the group was deleted on all hosts, use a new group ID.";

    public static RaftKvException RepairingLog(string? stallReason) => new(
        stallReason ?? "The member's log is damaged and is being repaired from the other members. Send requests to another member meanwhile.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    public static RaftKvException FormerWitness() => new(WitnessErrorText.FormerWitness, WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    public static RaftKvException RebuildingState() => new(
        "The member's state is damaged or has diverged, and is being rebuilt from another member. Send requests to another member meanwhile.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Repairing };

    /// <summary>The error for a state that keeps diverging. The member stops, because endless rebuilds would hide the cause.</summary>
    /// <param name="node">The member.</param>
    /// <param name="position">The entry at which the states were compared.</param>
    /// <param name="sliceDescription">A description of the slice.</param>
    /// <param name="isUnreadable">Whether the state could not be read.</param>
    /// <param name="rebuildCount">The number of rebuilds so far.</param>
    public static RaftKvException StateKeepsDiverging(
        NodeId node, LogPosition position, string sliceDescription, bool isUnreadable, int rebuildCount) => new(
        $"The state of member {node} differs from that of the majority as of entry {position}, in the slice that begins {sliceDescription}. "
        + $"The state was rebuilt {rebuildCount} times since it was last verified completely. Either the state machine is not deterministic, "
        + $"or the CPU, memory or disk of this member is faulty. Check the state machine and the hardware, and restart the member. "
        + "The restart rebuilds the state again.",
        WriteOutcome.NotApplied) { Error = isUnreadable ? RaftKvError.Storage : RaftKvError.Faulted };

    public static RaftKvException StateRepeatedlyDamaged(NodeId node, StorageCorruptException damage, int rebuildCount) => new(
        $"The state of member {node} is damaged ({damage.Message}), and was rebuilt {rebuildCount} times since it was last verified completely. "
        + "Check the disk and the memory, and restart the member. The restart rebuilds the state again.",
        WriteOutcome.NotApplied, null, damage) { Error = RaftKvError.Storage };

    /// <summary>A state machine without snapshots cannot be rebuilt.</summary>
    public static RaftKvException RebuildNeedsSnapshotSupport(NodeId node) => new(
        $"The state of member {node} differs from that of the majority, and its state machine does not support snapshots. Restart the "
        + "member with an empty state machine if the log is complete. Otherwise, if the other members have a quorum, remove the member and "
        + "add it again. A former witness sets the files in its state machine's directory aside when you restart it.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    public static RaftKvException NoRebuildSource(NodeId node) => new(
        $"The state of member {node} was found to differ from that of the majority, and no other member has a copy to rebuild it from. Start a "
        + "member that stores data, or restore the cluster from a backup.",
        WriteOutcome.NotApplied) { Error = RaftKvError.Storage };

    /// <summary>Wraps a worker's exception. A storage failure keeps its own message, which includes the file.</summary>
    public static RaftKvException FromWorkerException(Exception exception) => exception switch
    {
        RaftKvException raftKvException => raftKvException,
        StorageException storageException => new RaftKvException(
            $"The node faulted because its storage failed: {storageException.Message}", WriteOutcome.NotApplied, null, storageException)
        { Error = RaftKvError.Storage },
        _ => new RaftKvException($"The node faulted: {MessageOf(exception)}", WriteOutcome.NotApplied, null, exception)
        { Error = RaftKvError.Faulted },
    };

    /// <summary>Like <see cref="FromWorkerException"/>, for damage in a store that no other member has.</summary>
    public static RaftKvException OnlyCopyDamaged(Exception exception)
    {
        RaftKvException fault = FromWorkerException(exception);
        return new($"{fault.Message.TrimEnd('.')}. {OnlyCopyAdvice}.", fault.Outcome, null, fault.InnerException)
        {
            Error = fault.Error,
        };
    }

    // The application may have overridden Message.
    private static string MessageOf(Exception exception)
    {
        try
        {
            return exception.Message;
        }
        catch (Exception messageError)
        {
            return $"{exception.GetType().Name}, whose message threw {messageError.GetType().Name}.";
        }
    }
}
