using System.Net;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>Opens the transports that <see cref="TransportConformance"/> tests. Each case needs a new harness.</summary>
public interface ITransportHarness : IAsyncDisposable
{
    /// <summary>Returns a member's address, even before the member runs.</summary>
    /// <param name="member">1 to 3.</param>
    EndPoint AddressOf(NodeId member);

    /// <summary>Starts a member's transport without peers.</summary>
    /// <param name="member">1 to 3; not running.</param>
    /// <param name="receiver">Receives the incoming messages. Its <see cref="ITransportReceiver.Formats"/> are those of the member.</param>
    /// <param name="snapshots">The member's snapshots, or null for none.</param>
    Task<ITransport> StartAsync(NodeId member, ITransportReceiver receiver, ISnapshotSource? snapshots);

    /// <summary>Stops a member's transport, and cancels its pending sends and fetches.</summary>
    /// <param name="member">A member that runs.</param>
    Task StopAsync(NodeId member);
}
