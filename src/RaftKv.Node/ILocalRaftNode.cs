using RaftKv.Node.Limits;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Storage.Disk;

namespace RaftKv.Node;

/// <summary>What a store needs from <see cref="RaftNode"/> beyond <see cref="IRaftNode"/>. A simulated member implements it too.</summary>
internal interface ILocalRaftNode : IRaftNode
{
    /// <inheritdoc cref="RaftNode.Conflict"/>
    string? Conflict { get; }

    /// <inheritdoc cref="GroupRuntime.IsConfiguredInitialMember"/>
    bool IsConfiguredInitialMember { get; }

    /// <inheritdoc cref="HostServices.AppliedBytes"/>
    long AppliedBytes { get; }

    /// <summary>The member's data directory.</summary>
    IStorageDirectory RootDirectory { get; }

    /// <summary>Stops the member with a fault, without waiting.</summary>
    void StopWithFault(RaftKvException reason);

    /// <summary>Proposes a command that the caller's own queue has admitted, with the ticket's deadline.</summary>
    /// <param name="payload">The command. It is copied before the call returns.</param>
    /// <param name="ticket">The node is an additional owner until the proposal ends.</param>
    /// <param name="completesOnCommit">Whether the caller needs no result, as with <see cref="RaftNode.CommitAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    ValueTask<CommandResult> ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken);

    /// <summary>As <see cref="IRaftNode.SendDatagram"/>. If the connection is backed up, a copy also takes the urgent connection.</summary>
    void SendUrgentDatagram(NodeId to, ReadOnlyMemory<byte> datagram, Func<ReadOnlyMemory<byte>> encodeCopy);

    /// <summary>Adds a write that the caller's own queue has refused to the node's metrics.</summary>
    void CountRefusedWrite();

    /// <inheritdoc cref="RaftNode.GetDiskStatus"/>
    DiskStatus GetDiskStatus();

    /// <inheritdoc cref="RaftNode.PrepareStopAsync"/>
    Task PrepareStopAsync(TimeSpan gracePeriod);

    /// <inheritdoc cref="Driver.Inputs.ApplicationDrainedInput"/>
    Task WaitUntilMayCloseAsync();

    /// <inheritdoc cref="Driver.Inputs.ShutdownTimeoutInput"/>
    void EndShutdownGracePeriod();

    /// <summary>Describes what is known about why there is no leader.</summary>
    string ExplainNoLeader();
}
