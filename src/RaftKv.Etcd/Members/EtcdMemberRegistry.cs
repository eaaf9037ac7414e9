using Google.Protobuf;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Etcd.Members;

/// <summary>
/// The members as etcd clients see them: etcd IDs, names and URLs. They are stored in one record, so that all members report the same list. Until
/// that record exists, they come from the options.
/// </summary>
internal sealed class EtcdMemberRegistry
{
    /// <summary>The name of the record.</summary>
    public const string RecordName = "etcd/members";

    private readonly KeyValueStore _store;
    private readonly EtcdApiOptions _options;
    private readonly ParsedStoreRecordCache<MemberList> _memberListRecord;
    private readonly MemberList _initialMembers;
    private readonly NodeId _self;
    private CachedClusterAndMemberId? _cachedLocalIds;

    public EtcdMemberRegistry(KeyValueStore store, IOptions<EtcdApiOptions> options)
    {
        (_store, _options, _self) = (store, options.Value, store.Status.NodeId);
        _memberListRecord = new ParsedStoreRecordCache<MemberList>(
            store.Records, RecordName, static bytes => MemberList.Parser.ParseFrom(bytes.Span));
        _initialMembers = new MemberList { ClusterID = _options.ClusterId };
        _initialMembers.Members.AddRange(_options.Members.Select(ToInitialMember));
        if (_initialMembers.Members.All(member => EtcdIds.Node(member.ID) != _self))
            _initialMembers.Members.Add(ApplyLocalAttributes(new Member { ID = (ulong)_self.Value }));
    }

    public ulong ClusterId => LocalIds.ClusterId;

    /// <summary>This member's etcd ID.</summary>
    public ulong LocalMemberId => LocalIds.MemberId;

    // Every response needs the cluster and member IDs, so they are cached until the record changes.
    private CachedClusterAndMemberId LocalIds
    {
        get
        {
            MemberList list = CurrentList;
            CachedClusterAndMemberId? localIds = Volatile.Read(ref _cachedLocalIds);
            if (localIds?.SourceMemberList != list)
                Volatile.Write(ref _cachedLocalIds, localIds = new CachedClusterAndMemberId(list, list.ClusterID, EtcdIdOf(_self)));
            return localIds;
        }
    }

    /// <summary>Whether this member is a learner that is not promoted automatically.</summary>
    public bool NeedsManualPromotion =>
        _store.Members.List().FirstOrDefault(member => member.NodeId == _self)?.Kind == MemberKind.Learner;

    /// <summary>Reads the recorded members from a store's local state.</summary>
    public static async Task<IReadOnlyList<EtcdMember>> ReadRecordedMembersAsync(KeyValueStore store, CancellationToken cancellationToken)
    {
        Records.StoreRecord? record = await store.Records.GetAsync(RecordName, serializable: true, cancellationToken).ConfigureAwait(false);
        return [.. MemberList.Parser.ParseFrom((record?.Value ?? default).Span).Members
            .Select(member => new EtcdMember { Id = member.ID, PeerUrls = [.. member.PeerURLs] })];
    }

    private MemberList CurrentList => _memberListRecord.ValueOrNull ?? _initialMembers;

    /// <summary>Returns a member's etcd ID.</summary>
    public ulong EtcdIdOf(NodeId node) => CurrentList.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == node)?.ID ?? (ulong)node.Value;

    /// <summary>Finds a member by its etcd ID. Returns null if there is none.</summary>
    public ClusterMember? FindByEtcdId(ulong id) => _store.Members.List().FirstOrDefault(member => EtcdIdOf(member.NodeId) == id);

    /// <summary>Lists all members in ascending order of etcd ID.</summary>
    public IReadOnlyList<Member> List()
    {
        MemberList list = CurrentList;
        return [.. _store.Members.List().Select(member => ToEtcdMember(member, list)).OrderBy(member => member.ID)];
    }

    /// <summary>Records this member's name and client URLs, unless the record is already up to date.</summary>
    public Task PublishLocalMemberAsync(CancellationToken cancellationToken) => UpdateMemberListAsync(
        list =>
        {
            Member? localMember = list.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == _self);
            if (localMember is null)
                list.Members.Add(ApplyLocalAttributes(new Member { ID = (ulong)_self.Value }));
            else
                ApplyLocalAttributes(localMember);
        },
        cancellationToken);

    /// <summary>Records a member that has been added, or is about to be.</summary>
    public Task AddAsync(Member member, CancellationToken cancellationToken) =>
        UpdateMemberListAsync(list => list.Members.Add(member.Clone()), cancellationToken);

    /// <summary>Removes a member from the record.</summary>
    public Task RemoveAsync(ulong id, CancellationToken cancellationToken) => UpdateMemberListAsync(
        list =>
        {
            if (list.Members.FirstOrDefault(member => member.ID == id) is { } removedMember)
                list.Members.Remove(removedMember);
        },
        cancellationToken);

    /// <summary>Records a member's new peer URLs.</summary>
    public Task UpdatePeerUrlsAsync(ulong id, IEnumerable<string> peerUrls, CancellationToken cancellationToken) => UpdateMemberListAsync(
        list =>
        {
            if (list.Members.FirstOrDefault(member => member.ID == id) is not { } movedMember)
                return;
            movedMember.PeerURLs.Clear();
            movedMember.PeerURLs.AddRange(peerUrls);
        },
        cancellationToken);

    /// <summary>Returns a member's published name, or an empty string if it is not known.</summary>
    public string NameOf(NodeId node)
    {
        try
        {
            return CurrentList.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == node)?.Name ?? "";
        }
        catch (RaftKvException)
        {
            // The store is damaged or being rebuilt. The console must still be able to report that, so it shows the ID alone.
            return "";
        }
    }

    private Task UpdateMemberListAsync(Action<MemberList> change, CancellationToken cancellationToken) => _memberListRecord.UpdateAtomicallyAsync(
        bytes =>
        {
            MemberList list = bytes.IsEmpty ? _initialMembers.Clone() : MemberList.Parser.ParseFrom(bytes.Span);
            MemberList previousList = list.Clone();
            change(list);
            return list.Equals(previousList) && !bytes.IsEmpty ? null : list.ToByteArray();
        },
        cancellationToken);

    // Describes an initial member. Members other than this one get no name, so they appear as unstarted until they publish their names.
    private Member ToInitialMember(EtcdMember member)
    {
        Member initialMember = new() { ID = member.Id, PeerURLs = { member.PeerUrls } };
        return EtcdIds.Node(member.Id) == _self ? ApplyLocalAttributes(initialMember) : initialMember;
    }

    private Member ApplyLocalAttributes(Member localMember)
    {
        localMember.Name = _options.Name;
        localMember.ClientURLs.Clear();
        localMember.ClientURLs.AddRange(_options.ClientUrls);
        return localMember;
    }

    private static Member ToEtcdMember(ClusterMember member, MemberList list)
    {
        Member wireMember = list.Members.FirstOrDefault(other => EtcdIds.Node(other.ID) == member.NodeId)?.Clone()
            ?? new Member { ID = (ulong)member.NodeId.Value };
        wireMember.IsLearner = member.Kind == MemberKind.Learner;
        return wireMember;
    }

    private sealed record CachedClusterAndMemberId(MemberList SourceMemberList, ulong ClusterId, ulong MemberId);
}
