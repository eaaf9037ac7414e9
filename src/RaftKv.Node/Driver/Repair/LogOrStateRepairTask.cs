using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Serving;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver.Repair;

/// <summary>
/// Work that a member must finish first, because its log or state cannot be trusted. Meanwhile it takes no part in Raft, as if it were down, and only
/// observes whether there is a leader.
/// </summary>
internal abstract class LogOrStateRepairTask(int electionTicks, NodeId leader)
{
    /// <summary>How long a leader must have led. A leader that has lost its quorum steps down within two election timeouts.</summary>
    protected const int StableLeaderElectionTimeouts = 3;

    private readonly SortedDictionary<NodeId, long> _lastContactTickByPeer = [];

    /// <summary>Whether the task has finished.</summary>
    public bool IsFinished { get; protected set; }

    /// <summary>Why the task is impossible or unnecessary, or null.</summary>
    public RaftKvException? StopReason { get; protected set; }

    public abstract RepairKind Kind { get; }

    /// <summary>Ticks since the task began.</summary>
    protected long TicksSinceStart { get; private set; }

    /// <summary>The leader seen within the last election timeout, if any, with the ticks of its first and latest message.</summary>
    protected (NodeId Node, Term Term, long Since, long ReceivedAt) RecentLeader { get; private set; } = (leader, default, 0, 0);

    /// <summary>Whether a leader has led for so long since the task began that it must have a quorum without this member.</summary>
    protected bool HasStableLeader => RecentLeader.ReceivedAt - RecentLeader.Since >= StableLeaderElectionTimeouts * electionTicks;

    /// <summary>Handles an input that is no request. It ignores those that only a running core needs.</summary>
    public Finding Handle(NodeInput input)
    {
        switch (input)
        {
            case MessagesInput messagesInput:
                foreach (Message message in messagesInput.Messages)
                    ObserveRaftMessage(message);
                break;
            case TickInput:
                Tick();
                break;
            case RepairHeardInput peerInput:
                OnPeerMessage(peerInput.From, peerInput.Notice);
                break;
            case MembersHeardInput peerInput:
                OnPeerMessage(peerInput.From, peerInput.Notice);
                break;
            case StopInput:
                return Finding.StopFor(NodeErrorFactory.Stopped());
            default:
                OnResponse(input);
                break;
        }
        return Finding.StopFor(StopReason);
    }

    public void Tick()
    {
        TicksSinceStart++;
        if (TicksSinceStart - RecentLeader.ReceivedAt > electionTicks)
            RecentLeader = default;
        AdvanceRepair();
    }

    /// <summary>Notes the sender of a Raft message, and whether it is a leader.</summary>
    public void ObserveRaftMessage(Message message)
    {
        _lastContactTickByPeer[message.From] = TicksSinceStart;
        if (message is not (AppendRequest or Heartbeat or SnapshotOffer) || message.Term < RecentLeader.Term)
            return;
        bool isNewLeader = message.From != RecentLeader.Node || message.Term != RecentLeader.Term;
        RecentLeader = (message.From, message.Term, isNewLeader ? TicksSinceStart : RecentLeader.Since, TicksSinceStart);
    }

    /// <summary>Handles another member's log repair message.</summary>
    public abstract void OnPeerMessage(NodeId from, RepairNotice message);

    /// <summary>Handles another node's membership notice. It may show that this member was removed, in which case no member will help it.</summary>
    public abstract void OnPeerMessage(NodeId from, MemberNotice message);

    /// <summary>Handles a response from the log, the state machine or the transport.</summary>
    public abstract void OnResponse(NodeInput input);

    /// <summary>Called when the node stops.</summary>
    public virtual void Stop()
    {
    }

    /// <summary>Whether a member has sent a message recently, and so is likely to respond. A candidate keeps sending vote requests.</summary>
    protected bool HasRecentContact(NodeId node) =>
        _lastContactTickByPeer.TryGetValue(node, out long lastContactTick) && TicksSinceStart - lastContactTick <= 2 * electionTicks;

    /// <summary>Advances the task as far as is possible now.</summary>
    protected abstract void AdvanceRepair();
}
