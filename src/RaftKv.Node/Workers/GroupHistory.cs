using RaftKv.Node.Driver;
using RaftKv.Node.Persistence;
using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Workers;

/// <summary>Connects one driver's comparison of histories to the data directory and the host.</summary>
internal sealed class GroupHistory : IGroupHistory
{
    private readonly GroupId _group;
    private readonly HostRuntime _host;
    private readonly EntryStore _log;
    private readonly Configuration _list;
    private readonly long _incarnation;
    private readonly TaskCompletionSource _listOutdated = new();
    private bool _hasLedAlone;

    /// <exception cref="RaftKvException">The member has been found to be a second leader.</exception>
    public GroupHistory(GroupId group, HostRuntime host, EntryStore log)
    {
        _group = group;
        _host = host;
        _log = log;
        _list = log.LatestConfiguration;
        _incarnation = log.Incarnation(host.Incarnation);
        _hasLedAlone = host.RootDirectory.Exists(LedAloneFileName);
        if (host.RootDirectory.Exists(SecondLeaderFileName))
            throw CreateSecondLeaderError();
    }

    public GroupOrigin Origin
    {
        get => _host.Origins.Find(_group);
        set
        {
            if (value == Origin)
                return;
            _host.Origins.Set(_group, value);
            _host.IdentityTracker.OnOriginChanged();
        }
    }

    public bool HasInitialState => _log.Replacement.HasInitialState;

    public bool WasRefusedForOrigin => _host.RootDirectory.Exists(OtherOriginFileName);

    public LogIndex? QuestionedSince { get; private set; }

    public RaftKvException? PendingRefusal { get; set; }

    public bool IsListOutdated => _log.Repair.IsListOutdated;

    public Task WhenListIsOutdated => _listOutdated.Task;

    /// <summary>Whether the log is damaged, and a peer could show that the cluster has enough voters for a repair after all.</summary>
    public bool MayLackVoters => !_log.Repair.Damage.IsNone && !IsListOutdated && CanGetProof && _list.Members().Length > 1
        && !EntryRepair.HasQuorumWithout(_list, [Self]);

    public bool HasLedAlone
    {
        get => _hasLedAlone;
        set
        {
            // A full disk must not keep a sole voter from serving, because only then can it free space.
            if (value && !_hasLedAlone)
                _ = MarkerFile.TryCreate(_host.RootDirectory, LedAloneFileName);
            else if (!value && _hasLedAlone)
                MarkerFile.Delete(_host.RootDirectory, LedAloneFileName);
            _hasLedAlone = value;
        }
    }

    private NodeId Self => _host.Options.NodeId;

    private bool CanGetProof => _list.Identity != 0 && !_host.Transport.IsStandalone;

    // These names include the identities, so that the files have no effect once any release has forced a new cluster or forgotten the group.
    private string LedAloneFileName => $"led-alone-{_group}-{_list.Identity ^ _incarnation:x16}";

    private string SecondLeaderFileName => $"second-leader-{_group}-{_list.Identity ^ _incarnation:x16}";

    private string OtherOriginFileName => $"other-origin-{_group}-{_incarnation:x16}";

    /// <summary>Decides whether the list that the driver starts with may be outdated.</summary>
    public void ExamineList(RaftRestore restored, bool isIntact)
    {
        if (MayLackVoters)
            QuestionedSince = _log.Repair.Damage.ConfigurationsThrough;
        if (!isIntact || !CanGetProof)
            return;
        ConfigurationEntry[] lists = [new(restored.Base.Index, restored.Configuration), .. restored.Configurations];
        for (int i = lists.Length - 1; i >= 0 && IsAloneIn(lists[i].Configuration); i--)
            QuestionedSince = lists[i].Index;
        // The cluster may have grown under an earlier release, which leaves the file.
        HasLedAlone &= QuestionedSince is not null;
    }

    public HistorySupport SupportOf(NodeId peer) => _host.PeerHistories.SupportOf(peer);

    public bool IsAbsent(NodeId peer) => _host.PeerHistories.IsAbsent(peer);

    public void SetAbsent(NodeId peer, bool isAbsent) => _host.PeerHistories.SetAbsent(peer, isAbsent);

    // The driver has given the log's thread no write yet, so the loop may write.
    public void MarkListOutdated()
    {
        if (_log.Repair.Damage.IsNone)
            _log.Repair.Doubt();
        _log.Repair.IsListOutdated = true;
        _listOutdated.SetResult();
    }

    public void ReportSecondLeader(NodeId member) => _host.ReportSecondLeader(_group, member);

    public RaftKvException RefuseAsSecondLeader()
    {
        ReportSecondLeader(Self);
        _ = MarkerFile.TryCreate(_host.RootDirectory, SecondLeaderFileName);
        return CreateSecondLeaderError();
    }

    public RaftKvException RefuseForOrigin(NodeId leader, GroupOrigin leaderOrigin)
    {
        _ = MarkerFile.TryCreate(_host.RootDirectory, OtherOriginFileName);
        return DirectoryErrors.WrongDirectory(
            $"Member {Self} does not serve group {_group}, because its data in {_host.RootDirectory.Path} began from {Origin}, but that of its "
            + $"leader, member {leader}, began from {leaderOrigin}. Nothing was deleted, and either side may hold the only real data. To keep this "
            + "member's data, stop the others, move their directories aside, and prepare them as this one was prepared. To keep the leader's data, "
            + "move this directory aside, and start the member with an empty one while the others have a quorum.");
    }

    // A list that records another disk is an old one, which this member has received while catching up.
    private bool IsAloneIn(Configuration list) =>
        list.Members().All(member => list.IsVoter(member) == (member == Self)) && list.IncarnationOf(Self) == _incarnation;

    private RaftKvException CreateSecondLeaderError() => DirectoryErrors.WrongDirectory(
        $"Member {Self} does not serve group {_group} from {_host.RootDirectory.Path}, because it has led as the only voter, although its cluster "
        + "has other voters. Its disk has lost flushed data, or is an older copy. The writes that it has accepted since exist only in this "
        + "directory. Move the directory aside and keep it, and start the member with an empty one while the others have a quorum. To read those "
        + "writes, give the old directory another cluster name with raftkv force-new-cluster.");
}
