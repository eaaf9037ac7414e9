using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Roles;

/// <summary>Asks for votes (Raft 5.2). Its own vote counts once it is durable.</summary>
internal sealed class CandidateRole(Protocol protocol, bool transfer) : CampaignRole(protocol, new Tally())
{
    // Who wins without a rival, or despite one, has won by then.
    private const int SplitTicks = 2;

    // The best of the others who request votes in the same term; null while none does.
    private Contender? _rival;

    private int _flushTicks;

    public override Role Kind => Role.Candidate;

    // The voters' disks are probably as slow as this member's.
    protected override int ExtraTicks => Protocol.FlushAllowance(Math.Max(0, _flushTicks - 1));

    public override void Enter()
    {
        Protocol.VoteFor(Protocol.Self);
        foreach (NodeId member in Protocol.Configuration.Members())
        {
            if (member == Protocol.Self || !Protocol.Configuration.IsVoter(member))
                continue;
            // The request states what the log holds, so it waits for the log too: a vote given to a longer log than the one
            // that comes back from a crash would elect a leader that lacks committed entries.
            Protocol.Promise(new VoteRequest
            {
                Header = Protocol.HeaderTo(member),
                Last = Protocol.Log.Last,
                Transfer = transfer,
            });
        }
    }

    /// <summary>
    /// Where nobody wins because of a rival, both would wait out another election timeout. So the better one campaigns again before that.
    /// Test: trace split_vote.
    /// </summary>
    public override void Tick()
    {
        // The requests are sent only after the flush.
        if (!Protocol.IsVoteDurable && ++_flushTicks > 1)
            return;
        base.Tick();
        bool isBest = _rival is { } rival && new Contender(Protocol.Self, Protocol.Log.Last).Beats(rival);
        if (Protocol.Role == this && isBest && Ticks >= SplitTicks + ExtraTicks + Protocol.Options.ElectionDelayTicks)
            Campaign();
    }

    /// <summary>Somebody else asks for votes in the same term.</summary>
    public void Met(Contender rival) => _rival = _rival is { } best && best.Beats(rival) ? best : rival;

    public override void Persisted()
    {
        if (Protocol.IsVoteDurable)
            CountVote(Protocol.Self, granted: true);
    }
}
