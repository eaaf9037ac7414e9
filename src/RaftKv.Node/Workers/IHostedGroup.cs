using RaftKv.Node.Telemetry;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>A group that runs on this host, as seen by the host and by requests from other members. Thread-safe.</summary>
internal interface IHostedGroup : IGroupMetricsSource
{
    /// <summary>The state machine's revision, or null if it has no revisions.</summary>
    long? Revision { get; }

    /// <summary>Completes when the state machine has applied everything that was known to be committed at startup.</summary>
    Task WhenRecovered { get; }

    /// <summary>Publishes the group's status.</summary>
    NodeStatusPublisher StatusPublisher { get; }

    /// <summary>Receives datagrams from the layer above the node on other members. Null if there is no handler.</summary>
    Action<NodeId, ReadOnlyMemory<byte>>? DatagramReceived { get; }

    /// <summary>Whether the group's log still has entries that an erasure must remove.</summary>
    bool HasLogEntriesToErase { get; }

    /// <summary>The path of a file that the state machine keeps open and writes to, or null if the library knows of none.</summary>
    string? OpenStateFile { get; }

    /// <summary>The group's part of a shared log.</summary>
    GroupLogShare LogShare { get; }

    /// <summary>Asks the state machine to free disk space and to checkpoint, so that more of the log can be released.</summary>
    void ReclaimDiskSpace();

    /// <summary>Submits a membership change to the local driver, and completes when it is committed.</summary>
    /// <exception cref="RaftKvException">The change failed or its outcome is unknown. Also thrown if this member is not the leader.</exception>
    Task ChangeMembershipAsync(MembershipChange change);

    /// <summary>Opens a snapshot for another member. Returns null if no suitable one is available.</summary>
    /// <param name="minimumPosition">The position that the snapshot must include.</param>
    Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition minimumPosition);
}
