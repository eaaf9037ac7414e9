using System.Globalization;
using System.Text.Json;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Members;

/// <summary>The membership of an etcd cluster, updated by applying its log entries.</summary>
internal sealed class EtcdMembership
{
    private const string MembersPath = "/0/members/";
    private const string AttributesSuffix = "/attributes";
    private const string VersionPath = "/0/version";

    private enum ConfChangeKind
    {
        Add,
        Remove,
        Update,
        AddLearner,
    }

    private readonly SortedDictionary<ulong, EtcdMemberInfo> _members = [];
    private readonly HashSet<ulong> _removedIds = [];

    /// <summary>The members, in ascending order of ID.</summary>
    public IReadOnlyList<EtcdMemberInfo> Members => [.. _members.Values];

    /// <summary>The IDs of removed members. They are never reused.</summary>
    public IReadOnlyCollection<ulong> Removed => _removedIds;

    /// <summary>The cluster version, such as 3.5.0, or null if none was agreed yet.</summary>
    public string? Version { get; internal set; }

    /// <summary>The clients' keys in the v2 store. They are tracked here, because etcd stores the members in the v2 store too.</summary>
    internal V2StoreKeyTracker V2Keys { get; } = new();

    internal void Add(EtcdMemberInfo member) => _members[member.Id] = member;

    internal void Remove(ulong id)
    {
        _members.Remove(id);
        _removedIds.Add(id);
    }

    /// <summary>Whether an ID belongs to a current or removed member.</summary>
    internal bool IsCurrentOrRemovedId(ulong id) => _members.ContainsKey(id) || _removedIds.Contains(id);

    /// <summary>Checks cheaply whether an entry may change the membership or the v2 keys.</summary>
    public static bool Concerns(EtcdLogEntry entry)
    {
        ArgumentNullException.ThrowIfNull(entry);
        return entry.IsConfiguration || EtcdRequest.KindOf(entry.Data.Span) is EtcdRequestKind.Membership or EtcdRequestKind.OldStore;
    }

    /// <summary>Applies an entry. Unrelated entries, and those that etcd rejected, change nothing.</summary>
    /// <returns>Whether anything changed.</returns>
    public bool Apply(EtcdLogEntry entry)
    {
        ArgumentNullException.ThrowIfNull(entry);
        if (entry.IsConfiguration)
            return ApplyConfChange(entry.Data.Span);
        EtcdRequestKind kind = EtcdRequest.KindOf(entry.Data.Span);
        if (kind == EtcdRequestKind.OldStore && EtcdRequest.TryParseV2Request(entry.Data.Span) is { } v2Request)
            V2Keys.Apply(v2Request, entry.Index);
        return kind == EtcdRequestKind.Membership && ApplyRequest(entry.Data.Span);
    }

    /// <summary>If an entry adds a learner while one already exists, returns the new learner's ID. Otherwise returns null.</summary>
    internal ulong? FindAdditionalLearnerId(EtcdLogEntry entry)
    {
        if (!entry.IsConfiguration || !_members.Values.Any(member => member.IsLearner))
            return null;
        return DecodeConfChange(entry.Data.Span) is (ConfChangeKind.AddLearner, ulong id, _) ? id : null;
    }

    private static (ConfChangeKind Kind, ulong Id, byte[] Context) DecodeConfChange(ReadOnlySpan<byte> change)
    {
        (ConfChangeKind kind, ulong id, byte[] contextJson) = (ConfChangeKind.Add, 0, []);
        ProtoReader fieldReader = new(change);
        while (fieldReader.MoveNext())
        {
            switch (fieldReader.FieldNumber)
            {
                case 2:
                    kind = (ConfChangeKind)fieldReader.NumberValue;
                    break;
                case 3:
                    id = fieldReader.NumberValue;
                    break;
                case 4:
                    contextJson = fieldReader.Bytes.ToArray();
                    break;
            }
        }
        return (kind, id, contextJson);
    }

    private bool ApplyConfChange(ReadOnlySpan<byte> change)
    {
        (ConfChangeKind kind, ulong id, byte[] contextJson) = DecodeConfChange(change);
        using JsonDocument? json = EtcdMemberSerializer.TryParse(contextJson);
        _members.TryGetValue(id, out EtcdMemberInfo? existingMember);
        if (_removedIds.Contains(id))
            return false;
        if (kind == ConfChangeKind.Remove)
        {
            if (existingMember is null)
                return false;
            Remove(id);
            return true;
        }
        if (json is null)
            return false;
        if (kind == ConfChangeKind.Add && EtcdMemberSerializer.IsPropertyTrue(json.RootElement, "isPromote"))
        {
            if (existingMember is not { IsLearner: true })
                return false;
            _members[id] = existingMember with { IsLearner = false };
            return true;
        }
        // An update changes only the peer URLs. The learner flag, the name and the client URLs are kept.
        EtcdMemberInfo updatedMember = kind == ConfChangeKind.Update && existingMember is not null
            ? existingMember with { PeerUrls = EtcdMemberSerializer.MergeJsonFields(existingMember, json.RootElement).PeerUrls }
            : EtcdMemberSerializer.MergeJsonFields(new EtcdMemberInfo { Id = id, IsLearner = kind == ConfChangeKind.AddLearner }, json.RootElement);
        bool isUrlInUse = _members.Values.Any(other => other.Id != id && other.PeerUrls.Intersect(updatedMember.PeerUrls).Any());
        if (isUrlInUse || (kind == ConfChangeKind.Update) != existingMember is not null)
            return false;
        _members[id] = updatedMember;
        return true;
    }

    private bool ApplyRequest(ReadOnlySpan<byte> data)
    {
        if (EtcdRequest.TryParseV2Request(data) is { Method: "PUT" } v2Request)
            return ApplyV2Change(v2Request.Path, v2Request.Value);
        ProtoReader fieldReader = new(data);
        while (fieldReader.MoveNext())
        {
            ProtoReader requestReader = new(fieldReader.Bytes);
            if (fieldReader.FieldNumber == EtcdRequest.ClusterVersionSetFieldNumber)
            {
                while (requestReader.MoveNext())
                    Version = requestReader.FieldNumber == 1 ? requestReader.Text : Version;
                return true;
            }
            if (fieldReader.FieldNumber == EtcdRequest.MemberAttributesFieldNumber)
                return ApplyAttributes(requestReader);
        }
        return false;
    }

    private bool ApplyAttributes(ProtoReader requestReader)
    {
        ulong id = 0;
        string name = "";
        List<string> urls = [];
        while (requestReader.MoveNext())
        {
            id = requestReader.FieldNumber == 1 ? requestReader.NumberValue : id;
            ProtoReader attributeReader = new(requestReader.FieldNumber == 2 ? requestReader.Bytes : default);
            while (attributeReader.MoveNext())
            {
                if (attributeReader.FieldNumber == 1)
                    name = attributeReader.Text;
                else if (attributeReader.FieldNumber == 2)
                    urls.Add(attributeReader.Text);
            }
        }
        return TryUpdateMember(id, existingMember => existingMember with { Name = name, ClientUrls = urls });
    }

    private bool ApplyV2Change(string path, string value)
    {
        if (path == VersionPath)
        {
            Version = value;
            return true;
        }
        if (!path.StartsWith(MembersPath, StringComparison.Ordinal) || !path.EndsWith(AttributesSuffix, StringComparison.Ordinal)
            || !ulong.TryParse(
                path[MembersPath.Length..^AttributesSuffix.Length], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id))
            return false;
        using JsonDocument? attributes = EtcdMemberSerializer.TryParse(System.Text.Encoding.UTF8.GetBytes(value));
        return attributes is not null && TryUpdateMember(
            id, existingMember =>
                EtcdMemberSerializer.MergeJsonFields(existingMember with { Name = "", ClientUrls = [] }, attributes.RootElement) with
                {
                    PeerUrls = existingMember.PeerUrls,
                });
    }

    private bool TryUpdateMember(ulong id, Func<EtcdMemberInfo, EtcdMemberInfo> change)
    {
        if (!_members.TryGetValue(id, out EtcdMemberInfo? existingMember))
            return false;
        _members[id] = change(existingMember);
        return true;
    }
}
