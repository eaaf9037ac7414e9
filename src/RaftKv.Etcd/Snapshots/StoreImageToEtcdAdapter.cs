using System.Buffers.Binary;
using System.Text;
using Google.Protobuf;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.EtcdFiles.Sorting;
using RaftKv.Images;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Etcd.Snapshots;

/// <summary>Presents an image of a store, including its history, as the content of an etcd database.</summary>
/// <param name="image">The image. It is closed as soon as it has been read, because the store must keep overwritten data while it is open.</param>
/// <param name="temporaryFolder">The folder for the temporary file that sorting may need.</param>
/// <param name="cancellationToken">Cancels reading with <see cref="OperationCanceledException"/>.</param>
/// <param name="sortBytesMax">The memory limit for sorting, or null for a share of the machine's memory.</param>
internal sealed class StoreImageToEtcdAdapter(StoreImage image, string temporaryFolder, CancellationToken cancellationToken, int? sortBytesMax = null)
    : IEtcdContent, IDisposable
{
    private const int VersionsPerCancelCheck = 1024;

    // The size of a sort buffer. The C allocator returns blocks larger than 32 MiB to the system as soon as they are freed.
    private const int SortBufferBytes = 40 << 20;

    private readonly AuthData _authData = AuthStore.Parse(image.GetRecord(AuthStore.RecordName)?.Value ?? default);
    private readonly MemberList _members = MemberList.Parser.ParseFrom((image.GetRecord(EtcdMemberRegistry.RecordName)?.Value ?? default).Span);
    private readonly IReadOnlyList<Housekeeping.StoreAlarm> _alarms = image.ListAlarms();
    private readonly IReadOnlyList<ImageLease> _leases = image.ListLeases();
    private VersionSorter? _sortedVersions;
    private bool _hasSortFailed;
    private int _versionCount;

    /// <inheritdoc/>
    public IReadOnlyDictionary<string, byte[]> Meta { get; } = CreateCompactionMeta(image.CompactedRevision);

    /// <summary>The cluster ID.</summary>
    public ulong ClusterId => _members.ClusterID;

    /// <summary>The members.</summary>
    public IReadOnlyList<EtcdMemberInfo> Members =>
    [
        .. _members.Members.Select(member => new EtcdMemberInfo
        {
            Id = member.ID,
            Name = member.Name,
            PeerUrls = member.PeerURLs,
            ClientUrls = member.ClientURLs,
            IsLearner = member.IsLearner,
        }),
    ];

    /// <inheritdoc/>
    public void Write(string bucket, BoltWriter writer)
    {
        switch (bucket)
        {
            case EtcdDatabase.Keys:
                WriteKeys(writer);
                break;
            case EtcdDatabase.Leases:
                WriteLeases(writer);
                break;
            case EtcdDatabase.Alarms:
                foreach (ByteString alarm in _alarms.Select(EncodeAlarm).Order(KeyPermissionChecker.BytewiseComparer))
                    writer.Add(alarm.Span, default);
                break;
            case EtcdDatabase.Auth:
                writer.Add("authEnabled"u8, [_authData.Enabled ? (byte)1 : (byte)0]);
                writer.Add("authRevision"u8, ToBigEndian((long)_authData.Revision));
                break;
            case EtcdDatabase.Users:
                foreach (User user in _authData.Users.OrderBy(user => user.Name, KeyPermissionChecker.BytewiseComparer))
                    writer.Add(user.Name.Span, user.ToByteArray());
                break;
            case EtcdDatabase.Roles:
                foreach (Role role in _authData.Roles.OrderBy(role => role.Name, KeyPermissionChecker.BytewiseComparer))
                    writer.Add(role.Name.Span, role.ToByteArray());
                break;
        }
    }

    /// <summary>Removes the temporary file.</summary>
    public void Dispose() => _sortedVersions?.Dispose();

    private void WriteKeys(BoltWriter writer)
    {
        if (_sortedVersions is null && !_hasSortFailed)
            SortVersions();
        if (_sortedVersions is not null)
            _sortedVersions.WriteTo(writer);
        else
            image.ReadVersions(CreateWritingVisitor(new KeyWriter(writer)));
    }

    // Sorts the versions. If the disk has no room for the temporary file, the snapshot must still work, so it falls back to looking up each version
    // in revision order, which is slow.
    private void SortVersions()
    {
        VersionSorter sorter = sortBytesMax is { } limit
            ? VersionSorter.OnDisk(temporaryFolder, Math.Min(SortBufferBytes, limit / 4))
            : new(temporaryFolder, SortBufferBytes);
        try
        {
            image.ReadVersionsUnsorted(CreateWritingVisitor(new KeyWriter(sorter)));
            sorter.Complete();
            _sortedVersions = sorter;
            image.Dispose();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            sorter.Dispose();
            _hasSortFailed = true;
        }
        catch
        {
            sorter.Dispose();
            throw;
        }
    }

    private VersionVisitor CreateWritingVisitor(KeyWriter writer) => (in StoredVersion version) =>
    {
        if (++_versionCount % VersionsPerCancelCheck == 0)
            cancellationToken.ThrowIfCancellationRequested();
        if (version.IsDeletion)
            writer.Delete((version.Revision, version.Order), version.Key);
        else
            writer.Put((version.Revision, version.Order), version.Key, version.Value, version.CreateRevision, version.Version, version.Lease);
    };

    private void WriteLeases(BoltWriter writer)
    {
        foreach (ImageLease lease in _leases.OrderBy(lease => (ulong)lease.Id))
        {
            Wire.Stored.Lease storedLease = new() { ID = lease.Id, TTL = (long)Math.Ceiling(lease.TimeToLive.TotalSeconds) };
            if (lease.Remaining < lease.TimeToLive)
                storedLease.RemainingTTL = Math.Max(1, (long)Math.Ceiling(lease.Remaining.TotalSeconds));
            writer.Add(ToBigEndian(lease.Id), storedLease.ToByteArray());
        }
    }

    private ByteString EncodeAlarm(Housekeeping.StoreAlarm alarm) => new AlarmMember
    {
        MemberID = _members.Members.FirstOrDefault(member => EtcdIds.Node(member.ID) == alarm.Member)?.ID ?? (ulong)alarm.Member.Value,
        Alarm = (AlarmType)alarm.Kind,
    }.ToByteString();

    private static Dictionary<string, byte[]> CreateCompactionMeta(long revision)
    {
        if (revision == 0)
            return [];
        byte[] revisionKey = new byte[17];
        EtcdDatabase.WritePlace(revisionKey, revision, 0, isDeletion: false);
        return new Dictionary<string, byte[]> { ["finishedCompactRev"] = revisionKey, ["scheduledCompactRev"] = revisionKey };
    }

    private static byte[] ToBigEndian(long value)
    {
        byte[] bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        return bytes;
    }
}
