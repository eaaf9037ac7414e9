using RaftKv.Node.Telemetry;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>A group that runs here, as the host and the other members see it. For any thread.</summary>
internal interface ICarriedGroup : IObservedGroup
{
    /// <summary>The revision of its machine; null when that counts none.</summary>
    long? Revision { get; }

    /// <summary>Completes when its machine holds what was known here to be committed at the start.</summary>
    Task Recovered { get; }

    /// <summary>Its published state, and whoever waits for one.</summary>
    StatusPublisher Publisher { get; }

    /// <summary>Takes what the layers above other members' nodes send; null while nobody does.</summary>
    Action<NodeId, ReadOnlyMemory<byte>>? DatagramHeard { get; }

    /// <summary>Has the machine take less of the disk, and need less of the log.</summary>
    void MakeRoom();

    /// <summary>Asks the own driver to change who belongs to the group; completes when that is committed.</summary>
    /// <exception cref="RaftKvException">It is not, or not known to be; also when this member does not lead.</exception>
    Task ChangeAsync(MembershipChange change);

    /// <summary>Opens the state of the group's machine for another member; null when there is none that would do.</summary>
    /// <param name="atLeast">What it must include.</param>
    Task<ISnapshotReader?> OpenSnapshotAsync(LogPosition atLeast);
}
