using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Driver.Serving;
using RaftKv.Node.Driver.SplitBrain;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Driver;

/// <summary>Passes inputs through <see cref="OutdatedListGuard"/> and <see cref="OriginGuard"/>, and reports their findings.</summary>
internal sealed class SplitBrainCoordinator
{
    private readonly DriverContext _context;
    private readonly MembershipManager _membership;
    private readonly ISplitBrainRecords _records;
    private readonly SplitBrainExchange _exchange;
    private volatile OutdatedListGuard? _listGuard;
    private bool _isListRefuted;
    private bool _awaitsDiscovery;

    // Whether the log has recorded the proof, so that a new driver can repair it.
    private bool _isListOutdated;

    public SplitBrainCoordinator(DriverContext context, MembershipManager membership, ISplitBrainRecords records)
    {
        _context = context;
        _membership = membership;
        _records = records;
        _awaitsDiscovery = records.AwaitsDiscovery;
        _exchange = new SplitBrainExchange(context, records);
        Origins = new OriginGuard(context, records, _exchange);
        if (records.QuestionedSince is { } since)
            _listGuard = new OutdatedListGuard(context.Options, records, _exchange, membership.Configuration, since);
    }

    public OriginGuard Origins { get; }

    public MemberListCheck ListCheck => _isListOutdated ? MemberListCheck.Outdated
        : AwaitsRecord || _awaitsDiscovery || _listGuard is { IsWaiting: true } ? MemberListCheck.Pending
        : MemberListCheck.Trusted;

    /// <summary>Whether a guard has found a split brain. The member does nothing until that is durable, and then stops or is replaced.</summary>
    public bool AwaitsRecord => _isListRefuted || Origins.IsRefused;

    /// <summary>Whether a peer's list is still of interest. Any thread may read it.</summary>
    public bool QuestionsList => _listGuard is not null;

    /// <summary>Returns true if the input must not reach the rest of the driver.</summary>
    public bool Intercept(NodeInput input, out Finding finding)
    {
        finding = default;
        if (input is TickInput)
            _exchange.Tick();
        if (input is ListOutdatedInput)
        {
            (_isListOutdated, finding) = (true, new Finding(FindingKind.ListOutdated));
            return true;
        }
        if (input is ReportHeardInput report && SplitBrainNotice.Decode(report.Report.Span) is { } notice)
        {
            OnNotice(report.From, notice);
            return true;
        }
        if (ListCheck != MemberListCheck.Trusted)
            return InterceptWhileWaiting(input, out finding);
        // A response would carry this member's list, from which the peer could conclude that it was removed.
        return _listGuard is not null && input switch
        {
            MembersHeardInput members => !MayExchangeWith(members.From),
            RepairHeardInput repair => !MayExchangeWith(repair.From),
            _ => false,
        };
    }

    /// <summary>Returns true, once, when the peers have given no reason to doubt the member's list.</summary>
    public bool TryEndWait(out Finding finding)
    {
        finding = default;
        if (AwaitsRecord || ListCheck != MemberListCheck.Pending || !(_listGuard?.TryEndWait() ?? !_records.AwaitsDiscovery))
            return false;
        _awaitsDiscovery = false;
        finding = Finding.StopFor(_records.PendingRefusal);
        if (!_context.Options.Damage.IsNone)
            _listGuard = null;
        BeforeStoring(_membership.Configuration);
        return true;
    }

    public bool MayExchangeWith(NodeId peer) => _listGuard?.Allows(peer) != false;

    public bool MayReceive(Message message)
    {
        if (!AwaitsRecord && MayExchangeWith(message.From) && Origins.Allows(message))
            return true;
        _context.State.IsSteady &= !AwaitsRecord;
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

    // A member that is being repaired still serves its entries to others.
    private bool InterceptWhileWaiting(NodeInput input, out Finding finding)
    {
        finding = input is StopInput ? Finding.StopFor(NodeErrorFactory.Stopped()) : default;
        if (input is PeerGoneInput gone)
            _records.SetAbsent(gone.Peer, isAbsent: true);
        return _isListOutdated || (AwaitsRecord && input is AppliedInput or RepairHeardInput)
            || input is PeerGoneInput or StopInput or TickInput or MessagesInput or MembersHeardInput or PeerAppliedInput;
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
        if (AwaitsRecord || _listGuard is not { } guard)
            return;
        if (!guard.IsProof(notice))
        {
            guard.OnNotice(from, notice);
            return;
        }
        _isListRefuted = true;
        if (guard.MayHaveServed)
            _records.RefuseAsSecondLeader();
        else
            _records.MarkListOutdated();
    }
}
