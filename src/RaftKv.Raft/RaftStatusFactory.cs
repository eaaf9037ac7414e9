using RaftKv.Raft.Membership;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>Builds a <see cref="RaftStatus"/> from the protocol's state.</summary>
internal static class RaftStatusFactory
{
    public static RaftStatus Create(Protocol protocol, long refusedMessages, string? fault)
    {
        LeaderRole? leader = protocol.Role as LeaderRole;
        return new RaftStatus
        {
            Self = protocol.Self,
            Role = protocol.Role.Kind,
            Term = protocol.Term,
            VotedFor = protocol.VotedFor,
            Leader = protocol.Leader,
            Commit = protocol.Commit,
            Applied = protocol.Applier.Applied,
            Last = protocol.Log.Last,
            Durable = protocol.Log.DurableIndex,
            Base = protocol.Log.Base,
            Configuration = protocol.Configuration,
            ConfigurationIndex = protocol.Configurations.Index,
            Formats = protocol.Options.Formats,
            Peers = leader is null ? [] : PeersOf(leader, protocol),
            UncommittedBytes = leader is null ? 0 : protocol.Log.UncommittedBytes,
            WritesHaveOneCopy = leader is { Replicator.Witnesses.WritesHaveOneCopy: true },
            RefusedMessages = refusedMessages,
            IsQuiesced = protocol.Quiescence.IsQuiesced,
            Fault = fault,
        };
    }

    public static string Summarize(Protocol protocol) =>
        $"node {protocol.Self}, {protocol.Role.Kind}, term {protocol.Term}, vote {protocol.VotedFor}, commit {protocol.Commit}, "
        + $"applied {protocol.Applier.Applied} of {protocol.Applier.HandedOutIndex}, log {protocol.Log.Base} to {protocol.Log.Last}, "
        + $"durable {protocol.Log.DurableIndex}, {protocol.Configuration}";

    private static PeerStatus[] PeersOf(LeaderRole leader, Protocol protocol)
    {
        PeerStatus[] peers = new PeerStatus[leader.Replicator.Peers.Length];
        for (int i = 0; i < peers.Length; i++)
        {
            Replication.PeerProgress peer = leader.Replicator.Peers[i];
            peers[i] = new PeerStatus(
                peer.Id, peer.State, peer.Match, peer.Next, peer.Inflight.Count, peer.Inflight.Bytes, peer.Active,
                protocol.PeerFormats.FormatsOf(peer.Id))
            {
                HasAnswered = peer.HasResponded,
                SilentTicks = protocol.Now - peer.LastContactAt,
            };
        }
        return peers;
    }
}
