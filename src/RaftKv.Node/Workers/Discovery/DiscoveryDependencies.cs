using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Transport;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>The parts of a running node that discovery uses.</summary>
/// <param name="Group">The node's only group.</param>
/// <param name="Transport">The node's transport: the built-in one, or a simulated one that implements <see cref="IDiscoveryNetwork"/>.</param>
/// <param name="GetIncarnation">Returns the node's incarnation.</param>
/// <param name="HasCommittedIdentity">Returns whether the group's identity is known to be committed.</param>
/// <param name="PostInput">Posts an input to the driver.</param>
/// <param name="FindIdentityOverride">See <see cref="Discovery.IPeerFinderHost.FindIdentityOverride"/>.</param>
/// <param name="QuestionsList">Whether the driver wants to know the committed voters of other nodes.</param>
/// <param name="StoppingToken">Cancelled when the node begins to stop.</param>
internal sealed record DiscoveryDependencies(
    IHostedGroup Group, IHostTransport Transport, Func<long> GetIncarnation, Func<bool> HasCommittedIdentity, Action<NodeInput> PostInput,
    Func<Configuration, long?> FindIdentityOverride, Func<bool> QuestionsList, CancellationToken StoppingToken)
{
    /// <inheritdoc cref="Discovery.PeerFinderOptions.RestoredMemberGuard"/>
    public Discovery.RestoredMemberGuard? RestoredMemberGuard { get; init; }
}
