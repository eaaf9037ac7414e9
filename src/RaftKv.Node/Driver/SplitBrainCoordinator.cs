using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>Passes inputs through <see cref="OutdatedListGuard"/> and <see cref="OriginGuard"/>, and acts on their findings.</summary>
internal sealed class SplitBrainCoordinator
{
    private readonly DriverContext _context;
    private readonly DriverComponents _components;
    private readonly MemberStopCoordinator _stopCoordinator;
    private readonly ISplitBrainRecords _records;
    private readonly SplitBrainExchange _exchange;
    private volatile OutdatedListGuard? _listGuard;

    public SplitBrainCoordinator(
        DriverContext context, DriverComponents components, MemberStopCoordinator stopCoordinator, ISplitBrainRecords records)
    {
        _context = context;
        _components = components;
        _stopCoordinator = stopCoordinator;
        _records = records;
        _exchange = new SplitBrainExchange(context, records);
        Origins = new OriginGuard(context, records, _exchange);
        if (records.QuestionedSince is not { } since)
            return;
        _listGuard = new OutdatedListGuard(context.Options, records, _exchange, components.Membership.Configuration, since);
        if (components.Membership.Configuration.Members().Length == 1)
            TryEndWait();
    }

    public OriginGuard Origins { get; }

    /// <inheritdoc cref="OutdatedListGuard.IsWaiting"/>
    public bool IsWaiting => _listGuard is { IsWaiting: true } || NeedsNewDriver;

    /// <summary>Whether a peer's list is still of interest. Any thread may read it.</summary>
    public bool QuestionsList => _listGuard is not null;

    /// <summary>Whether the list is outdated, so that a new driver must repair the log.</summary>
    public bool NeedsNewDriver { get; private set; }

    /// <summary>Returns true if the input must not reach the rest of the driver.</summary>
    public bool Intercept(NodeInput input)
    {
        if (input is TickInput)
            _exchange.Tick();
        if (input is ReportHeardInput report && SplitBrainNotice.Decode(report.Report.Span) is { } notice)
        {
            OnNotice(report.From, notice);
            return true;
        }
        if (IsWaiting)
            return InterceptWhileWaiting(input);
        // A response would carry this member's list, from which the peer could conclude that it was removed.
        return _listGuard is not null && input switch
        {
            MembersHeardInput members => !MayExchangeWith(members.From),
            RepairHeardInput repair => !MayExchangeWith(repair.From),
            _ => false,
        };
    }

    /// <summary>Returns true, once, when the member may go on with its own list.</summary>
    public bool TryEndWait()
    {
        if (NeedsNewDriver || _listGuard is not { IsWaiting: true } guard || !guard.TryEndWait())
            return false;
        if (_records.PendingRefusal is { } refusal)
            _stopCoordinator.StopImmediately(refusal);
        if (!_context.Options.Damage.IsNone)
            _listGuard = null;
        BeforeStoring(_components.Membership.Configuration);
        return _listGuard is not null;
    }

    public bool MayExchangeWith(NodeId peer) => _listGuard?.Allows(peer) != false;

    public bool MayReceive(Message message)
    {
        if (_stopCoordinator.StopReason is null && MayExchangeWith(message.From) && Origins.Allows(message))
            return true;
        if (Origins.Refusal is { } refusal)
            _stopCoordinator.StopImmediately(refusal);
        return false;
    }

    /// <summary>Called with each list under which the member is about to write.</summary>
    public void BeforeStoring(Configuration list)
    {
        if (list.Voters is not [var voter] || voter != _context.Options.Self)
        {
            _listGuard = null;
            _records.HasLedAlone = false;
        }
        // Without peers in its list, the next start does not wait, and so is never repaired automatically. A lone member thus needs no record.
        else if (_listGuard is not null && !list.Learners.IsEmpty)
        {
            _records.HasLedAlone = true;
        }
    }

    // Requests wait as they do for any election. A member that is being repaired still serves its entries to others.
    private bool InterceptWhileWaiting(NodeInput input)
    {
        if (input is PeerGoneInput gone)
            _records.SetAbsent(gone.Peer, isAbsent: true);
        else if (input is StopInput)
            _stopCoordinator.StopImmediately(NodeErrorFactory.Stopped());
        else if (NeedsNewDriver)
            _stopCoordinator.RejectInput(input, NodeErrorFactory.RepairingLog(stallReason: null));
        else
            return input is TickInput or MessagesInput or MembersHeardInput or PeerAppliedInput;
        return true;
    }

    private void OnNotice(NodeId from, SplitBrainNotice notice)
    {
        if (notice.Kind == SplitBrainNoticeKind.Query)
        {
            _exchange.Respond(from, notice);
            // A quiesced member would go on reporting a leader that is gone.
            _context.Core.Wake();
            return;
        }
        if (notice.Kind == SplitBrainNoticeKind.Response)
            Origins.OnResponse(from, notice);
        if (NeedsNewDriver || _listGuard is not { } guard)
            return;
        if (!guard.IsProof(notice))
        {
            guard.OnNotice(from, notice);
        }
        else if (guard.MayHaveServed)
        {
            _stopCoordinator.StopImmediately(_records.RefuseAsSecondLeader());
        }
        else
        {
            _stopCoordinator.FailRequests(NodeErrorFactory.RepairingLog(stallReason: null));
            _records.MarkListOutdated();
            NeedsNewDriver = true;
        }
    }
}
