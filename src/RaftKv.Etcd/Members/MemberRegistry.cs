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
internal sealed class MemberRegistry
{
    /// <summary>The name of the record.</summary>
    public const string RecordName = "etcd/members";

    private readonly KeyValueStore _store;
    private readonly EtcdApiOptions _options;
    private readonly CachedRecord<MemberList> _record;
    private readonly MemberList _founding;
    private readonly NodeId _self;
    private Identity? _own;

    public MemberRegistry(KeyValueStore store, IOptions<EtcdApiOptions> options)
    {
        (_store, _options, _self) = (store, options.Value, store.Status.NodeId);
        _record = new CachedRecord<MemberList>(store.Records, RecordName, static bytes => MemberList.Parser.ParseFrom(bytes.Span));
        _founding = new MemberList { ClusterID = _options.ClusterId };
        _founding.Members.AddRange(_options.Members.Select(Founding));
        if (_founding.Members.All(member => EtcdIds.Node(member.ID) != _self))
            _founding.Members.Add(Present(new Member { ID = (ulong)_self.Value }));
    }

    public ulong ClusterId => Own.Cluster;

    /// <summary>This member's etcd ID.</summary>
    public ulong Self => Own.Member;

    // Every response needs the cluster and member IDs, so they are cached until the record changes.
    private Identity Own
    {
        get
        {
            MemberList known = Known;
            Identity? own = Volatile.Read(ref _own);
            if (own?.Source != known)
                Volatile.Write(ref _own, own = new Identity(known, known.ClusterID, IdOf(_self)));
            return own;
        }
    }

    /// <summary>Whether this member is a learner that is not promoted automatically.</summary>
    public bool IsLearner =>
        _store.Members.List().FirstOrDefault(member => member.NodeId == _self)?.Kind == MemberKind.Learner;

    /// <summary>Reads the recorded members from a store's local state.</summary>
    public static async Task<IReadOnlyList<EtcdMember>> ReadAsync(KeyValueStore store, CancellationToken cancellationToken)
    {
        Records.StoreRecord? record = await store.Records.GetAsync(RecordName, serializable: true, cancellationToken).ConfigureAwait(false);
        return [.. MemberList.Parser.ParseFrom((record?.Value ?? default).Span).Members
            .Select(member => new EtcdMember { Id = member.ID, PeerUrls = [.. member.PeerURLs] })];
    }

    private MemberList Known => _record.Current ?? _founding;

    /// <summary>Returns a member's etcd ID.</summary>
    public ulong IdOf(NodeId node) => Known.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == node)?.ID ?? (ulong)node.Value;

    /// <summary>Finds a member by its etcd ID. Returns null if there is none.</summary>
    public ClusterMember? Find(ulong id) => _store.Members.List().FirstOrDefault(member => IdOf(member.NodeId) == id);

    /// <summary>Lists all members in ascending order of etcd ID.</summary>
    public IReadOnlyList<Member> List()
    {
        MemberList known = Known;
        return [.. _store.Members.List().Select(member => Describe(member, known)).OrderBy(member => member.ID)];
    }

    /// <summary>Records this member's name and client URLs, unless the record is already up to date.</summary>
    public Task PublishAsync(CancellationToken cancellationToken) => ChangeAsync(
        known =>
        {
            Member? own = known.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == _self);
            if (own is null)
                known.Members.Add(Present(new Member { ID = (ulong)_self.Value }));
            else
                Present(own);
        },
        cancellationToken);

    /// <summary>Records a member that has been added, or is about to be.</summary>
    public Task AddAsync(Member member, CancellationToken cancellationToken) =>
        ChangeAsync(known => known.Members.Add(member.Clone()), cancellationToken);

    /// <summary>Removes a member from the record.</summary>
    public Task RemoveAsync(ulong id, CancellationToken cancellationToken) => ChangeAsync(
        known =>
        {
            if (known.Members.FirstOrDefault(member => member.ID == id) is { } gone)
                known.Members.Remove(gone);
        },
        cancellationToken);

    /// <summary>Records a member's new peer URLs.</summary>
    public Task MoveAsync(ulong id, IEnumerable<string> peerUrls, CancellationToken cancellationToken) => ChangeAsync(
        known =>
        {
            if (known.Members.FirstOrDefault(member => member.ID == id) is not { } moved)
                return;
            moved.PeerURLs.Clear();
            moved.PeerURLs.AddRange(peerUrls);
        },
        cancellationToken);

    /// <summary>Returns a member's published name, or an empty string if it is not known.</summary>
    public string NameOf(NodeId node)
    {
        try
        {
            return Known.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == node)?.Name ?? "";
        }
        catch (RaftKvException)
        {
            // The store is damaged or being rebuilt. The console must still be able to report that, so it shows the ID alone.
            return "";
        }
    }

    private Task ChangeAsync(Action<MemberList> change, CancellationToken cancellationToken) => _record.ChangeAsync(
        bytes =>
        {
            MemberList known = bytes.IsEmpty ? _founding.Clone() : MemberList.Parser.ParseFrom(bytes.Span);
            MemberList before = known.Clone();
            change(known);
            return known.Equals(before) && !bytes.IsEmpty ? null : known.ToByteArray();
        },
        cancellationToken);

    // Describes an initial member. Members other than this one get no name, so they appear as unstarted until they publish their names.
    private Member Founding(EtcdMember member)
    {
        Member founding = new() { ID = member.Id, PeerURLs = { member.PeerUrls } };
        return EtcdIds.Node(member.Id) == _self ? Present(founding) : founding;
    }

    private Member Present(Member own)
    {
        own.Name = _options.Name;
        own.ClientURLs.Clear();
        own.ClientURLs.AddRange(_options.ClientUrls);
        return own;
    }

    private static Member Describe(ClusterMember member, MemberList known)
    {
        Member described = known.Members.FirstOrDefault(other => EtcdIds.Node(other.ID) == member.NodeId)?.Clone()
            ?? new Member { ID = (ulong)member.NodeId.Value };
        described.IsLearner = member.Kind == MemberKind.Learner;
        return described;
    }

    private sealed record Identity(MemberList Source, ulong Cluster, ulong Member);
}
