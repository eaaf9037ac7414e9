using RaftKv.Raft.Membership;
using RaftKv.Raft.Roles;

namespace RaftKv.Raft;

/// <summary>Builds a <see cref="RaftStatus"/> from the protocol's state.</summary>
internal static class RaftStatusFactory
{
    public static RaftStatus Create(Protocol protocol, long refusedMessageCount, string? faultReason)
    {
        LeaderRole? leader = protocol.Role as LeaderRole;
        return new RaftStatus
        {
            Self = protocol.Self,
            Role = protocol.Role.Kind,
            Term = protocol.Term,
            VotedFor = protocol.VotedFor,
            Leader = protocol.Leader,
            Commit = protocol.CommitIndex,
            Reported = protocol.ReportedIndex,
            Applied = protocol.ApplyFlow.AppliedIndex,
            Last = protocol.Log.LastPosition,
            Durable = protocol.Log.DurableIndex,
            Base = protocol.Log.Base,
            Configuration = protocol.Configuration,
            ConfigurationIndex = protocol.Configurations.CurrentEntryIndex,
            Formats = protocol.Options.Formats,
            Peers = leader is null ? [] : CreatePeerStatuses(leader, protocol),
            UncommittedBytes = leader is null ? 0 : protocol.Log.UncommittedBytes,
            WritesHaveOneCopy = leader is { Replicator.WitnessPolicy.WritesHaveOneCopy: true },
            RefusedMessages = refusedMessageCount,
            IsQuiesced = protocol.Quiescence.IsQuiesced,
            Fault = faultReason,
        };
    }

    public static string Summarize(Protocol protocol) =>
        $"node {protocol.Self}, {protocol.Role.Kind}, term {protocol.Term}, vote {protocol.VotedFor}, commit {protocol.CommitIndex}, "
        + $"applied {protocol.ApplyFlow.AppliedIndex} of {protocol.ApplyFlow.LastIndexSentToApply}, "
        + $"log {protocol.Log.Base} to {protocol.Log.LastPosition}, durable {protocol.Log.DurableIndex}, {protocol.Configuration}";

    private static PeerStatus[] CreatePeerStatuses(LeaderRole leader, Protocol protocol)
    {
        PeerStatus[] peers = new PeerStatus[leader.Replicator.Peers.Length];
        for (int i = 0; i < peers.Length; i++)
        {
            Replication.PeerProgress peer = leader.Replicator.Peers[i];
            peers[i] = new PeerStatus(
                peer.Id, peer.State, peer.MatchIndex, peer.NextIndex, peer.Inflight.Count, peer.Inflight.Bytes, peer.IsActiveSinceQuorumCheck,
                protocol.PeerFormats.SupportedFormatsOf(peer.Id))
            {
                HasAnswered = peer.HasRespondedSinceElectionOrWake,
                SilentTicks = protocol.CurrentTick - peer.LastContactTick,
            };
        }
        return peers;
    }
}
