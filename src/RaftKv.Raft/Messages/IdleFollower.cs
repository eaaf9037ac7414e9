namespace RaftKv.Raft.Messages;

/// <summary>
/// What a follower with a committed log needs to answer its leader's heartbeats without its core. It is valid until the core's next input.
/// </summary>
/// <remarks>
/// A response confirms the term, and promises not to vote for an election timeout. So the core must get <see cref="CreateContact"/> for each
/// response, in order with its ticks and before any other input.
/// </remarks>
/// <param name="ToLeader">The header of the follower's messages to its leader.</param>
/// <param name="Commit">The follower's last entry, which is committed.</param>
/// <param name="Durable">The <see cref="HeartbeatResponse.Durable"/> of its responses.</param>
internal readonly record struct IdleFollower(MessageHeader ToLeader, LogIndex Commit, LogIndex? Durable)
{
    /// <summary>Returns null unless the message is a heartbeat that tells the follower nothing new.</summary>
    public HeartbeatResponse? RespondTo(Message message) =>
        message is Heartbeat { Round: > 0, Quiesce: false } heartbeat && heartbeat.Commit == Commit && heartbeat.Term == ToLeader.Term
            && heartbeat.From == ToLeader.To && heartbeat.To == ToLeader.From
            ? new HeartbeatResponse { Header = ToLeader, Round = heartbeat.Round, Durable = Durable }
            : null;

    /// <summary>Returns a heartbeat that has the effect of an answered one, and needs no response.</summary>
    public static Heartbeat CreateContact(Heartbeat answered) => new() { Header = answered.Header, Commit = answered.Commit, Round = 0 };
}
