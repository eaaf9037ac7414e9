using RaftKv.Node;
using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>The node as a store's writes use it. It may be unopened, or implemented by the application.</summary>
internal interface IStoreNode : IRaftNode
{
    /// <inheritdoc cref="ILocalRaftNode.ProposeAdmittedAsync"/>
    /// <remarks>The payload must stay valid until the call ends.</remarks>
    ValueTask<CommandResult> ProposeAdmittedAsync(
        ReadOnlyMemory<byte> payload, AdmissionTicket ticket, bool completesOnCommit, CancellationToken cancellationToken);
}
