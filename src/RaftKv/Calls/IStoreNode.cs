using RaftKv.Node;
using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>The node as a store's writes use it. It may be unopened, or implemented by the application.</summary>
internal interface IStoreNode : IRaftNode
{
    bool IsOpen { get; }

    /// <summary>The running member, or null if it is not open or not local.</summary>
    ILocalRaftNode? ConcreteNode { get; }

    CallTimeout CallTimeout { get; }

    /// <summary>Waits until the member is open, at most for the request timeout.</summary>
    ValueTask WaitUntilOpenAsync(CancellationToken cancellationToken);

    /// <summary>Waits for a time, or until the member stops.</summary>
    ValueTask PauseAsync(TimeSpan duration, CancellationToken cancellationToken);

    /// <inheritdoc cref="ILocalRaftNode.ProposeAdmittedAsync"/>
    /// <remarks>The payload must stay valid until the call ends.</remarks>
    ValueTask<CommandResult> ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken);
}
