using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.SplitBrain;

/// <summary>Sends and responds to the queries of <see cref="OutdatedListGuard"/> and <see cref="OriginGuard"/>.</summary>
internal sealed class SplitBrainExchange(DriverContext context, ISplitBrainRecords records)
{
    private readonly Dictionary<NodeId, long> _lastQueryTicks = [];

    /// <summary>The ticks since the start. Unlike the driver's, they also advance during a repair.</summary>
    public long CurrentTick { get; private set; }

    public void Tick()
    {
        if (++CurrentTick % context.Options.ElectionTicks == 0)
            _lastQueryTicks.Clear();
    }

    /// <summary>Sends a query at most once per tick, or once per election timeout if it would only wait for a connection.</summary>
    public void Query(NodeId peer, LogIndex aloneSince = default)
    {
        if (_lastQueryTicks.TryGetValue(peer, out long tick) && (tick == CurrentTick || !context.Transport.PeerFormats.ContainsKey(peer)))
            return;
        _lastQueryTicks[peer] = CurrentTick;
        Send(peer, Describe(SplitBrainNoticeKind.Query, context.Options.Session) with { AloneSince = aloneSince });
    }

    public void Respond(NodeId peer, SplitBrainNotice query)
    {
        SplitBrainNotice response = Describe(SplitBrainNoticeKind.Response, query.Session);
        if (response.Refutes(peer, query))
            records.ReportSecondLeader(peer);
        Send(peer, response);
    }

    private void Send(NodeId peer, SplitBrainNotice notice) =>
        context.Transport.SendDatagram(peer, ReportChannel.Of(context.Options.Group), notice.Encode());

    private SplitBrainNotice Describe(SplitBrainNoticeKind kind, long session)
    {
        SplitBrainNotice notice = new(kind, context.Core.Term, context.Core.Leader) { Session = session, Origin = records.Origin };
        // A core that waits for a repair has only a placeholder, whose list need not be committed.
        if (!context.Options.Damage.IsNone || context.Options.IsDistrusted)
            return notice;
        LogIndex index = FindCommittedIndex();
        return notice.WithCommitted(index, context.Core.ConfigurationAt(index));
    }

    // After a power failure of all members, the stored commit index may be far behind. But a leader appends a list only when the previous one is
    // committed, so this searches for the entry of that previous list.
    private LogIndex FindCommittedIndex()
    {
        RaftCore core = context.Core;
        (long low, long high) = (core.Commit.Value, core.Status.ConfigurationIndex.Value - 1);
        Configuration previous = core.ConfigurationAt(new LogIndex(Math.Max(low, high)));
        while (low < high)
        {
            long middle = low + ((high - low) / 2);
            if (ReferenceEquals(core.ConfigurationAt(new LogIndex(middle)), previous))
                high = middle;
            else
                low = middle + 1;
        }
        return new LogIndex(low);
    }
}
