using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Decides which messages are copied to the urgent connection while the main one is backed up. See docs/internals/wire.md.</summary>
internal static class UrgentTraffic
{
    /// <summary>The memory for the messages that wait for one urgent connection. A thousand groups need about 50 KB for each heartbeat.</summary>
    public const int QueueBytesMax = 256 * 1024;

    /// <remarks>
    /// Everything else relies on the order of the main connection. An empty append that passed the entries would be rejected, and the leader would
    /// send them all again. A heartbeat without a round may quiesce its group, and the earlier heartbeats would then wake the follower.
    /// </remarks>
    public static bool Includes(Message message) =>
        message is Heartbeat { Round: > 0 } or HeartbeatResponse { Round: > 0 } or PreVoteRequest or PreVoteResponse or VoteRequest or VoteResponse;
}
