using System.Text;
using Google.Protobuf;
using RaftKv.Etcd.Users;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.Housekeeping;
using RaftKv.Images;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using Role = RaftKv.Etcd.Wire.Role;

namespace RaftKv.Etcd.Takeover;

/// <summary>Loads the content of an etcd database into a new store.</summary>
internal sealed class EtcdDatabaseImporter(BoltFile database, StoreLoad storeLoad)
{
    private const int VersionsPerProgressReport = 100_000;

    private static readonly LogPosition InitialPosition = LogPosition.Zero;

    /// <param name="progress">Periodically receives the number of key versions loaded.</param>
    /// <param name="revisionBump">How far to raise the revision. A value above 0 also compacts all history.</param>
    public void Import(Action<long>? progress, long revisionBump = 0)
    {
        ImportKeys(progress, revisionBump);
        ImportLeases();
        ImportAuthData();
        foreach (byte[] key in ReadBucketKeys(EtcdDatabase.Alarms))
        {
            AlarmMember alarm = Parse(AlarmMember.Parser, EtcdDatabase.Alarms, key);
            if (alarm.Alarm != AlarmType.None)
                storeLoad.SetAlarm(InitialPosition, ToStoreAlarm(alarm.MemberID, alarm.Alarm), isOn: true);
        }
    }

    /// <summary>Converts an etcd alarm. As in etcd, it stays active until it is disarmed.</summary>
    public static StoreAlarm ToStoreAlarm(ulong memberId, AlarmType type) =>
        new() { Kind = (AlarmKind)type, Member = EtcdIds.Node(memberId), EndsByItself = false };

    private void ImportKeys(Action<long>? progress, long revisionBump)
    {
        KeyCursor versionCursor = new(database);
        long newestRevision = 1;
        for (long versionCount = 1; versionCursor.MoveNext(); versionCount++)
        {
            newestRevision = versionCursor.Revision;
            if (versionCount % VersionsPerProgressReport == 0)
                progress?.Invoke(versionCount);
            if (versionCursor.Key.IsEmpty)
                continue;
            CheckKeyLength(versionCursor);
            storeLoad.Add(new StoredVersion
            {
                Key = versionCursor.Key,
                Value = versionCursor.Value,
                Revision = versionCursor.Revision,
                Order = versionCursor.Order,
                CreateRevision = versionCursor.CreateRevision,
                Version = versionCursor.IsDeletion ? 0 : versionCursor.Version,
                Lease = versionCursor.Lease,
            });
        }
        long compactedRevision = EtcdDatabase.CompactedRevision(EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta));
        newestRevision = checked(Math.Max(newestRevision, compactedRevision) + revisionBump);
        storeLoad.EndVersions(newestRevision, revisionBump > 0 ? newestRevision : compactedRevision);
    }

    private void CheckKeyLength(KeyCursor versionCursor)
    {
        if (versionCursor.Key.Length <= MvccStore.KeyBytesMax)
            return;
        throw new EtcdFileException(
            database.Path, $"holds a key of {versionCursor.Key.Length} bytes, put at revision {versionCursor.Revision}, but RaftKv allows at most "
                + $"{MvccStore.KeyBytesMax}. Start etcd again, delete the key and compact the history.");
    }

    private void ImportLeases()
    {
        List<ImageLease> leases = [];
        BoltCursor cursor = database.Read(EtcdDatabase.Leases);
        while (cursor.MoveNext())
        {
            Wire.Stored.Lease lease = Parse(Wire.Stored.Lease.Parser, EtcdDatabase.Leases, cursor.Value);
            TimeSpan timeToLive = TimeSpan.FromSeconds(lease.TTL);
            leases.Add(new ImageLease(lease.ID, timeToLive, lease.RemainingTTL > 0 ? TimeSpan.FromSeconds(lease.RemainingTTL) : timeToLive));
            if (leases.Count < 1000)
                continue;
            storeLoad.SetLeases(InitialPosition, leases);
            leases = [];
        }
        storeLoad.SetLeases(InitialPosition, leases);
    }

    private void ImportAuthData()
    {
        Dictionary<string, byte[]> authSettings = EtcdDatabase.ReadSmall(database, EtcdDatabase.Auth);
        AuthData data = new()
        {
            Enabled = authSettings.TryGetValue("authEnabled", out byte[]? enabledValue) && enabledValue is [1],
            Revision = Math.Max(1, EtcdDatabase.NumberIn(authSettings, "authRevision")),
        };
        data.Users.AddRange(ReadBucketValues(EtcdDatabase.Users).Select(value => Parse(User.Parser, EtcdDatabase.Users, value)));
        data.Roles.AddRange(ReadBucketValues(EtcdDatabase.Roles).Select(value => Parse(Role.Parser, EtcdDatabase.Roles, value)));
        if (data.Revision > 1 || data.Users.Count + data.Roles.Count > 0)
            storeLoad.SetRecord(InitialPosition, AuthStore.RecordName, data.ToByteArray());
    }

    private List<byte[]> ReadBucketKeys(string bucket)
    {
        List<byte[]> keys = [];
        BoltCursor entries = database.Read(bucket);
        while (entries.MoveNext())
            keys.Add(entries.Key.ToArray());
        return keys;
    }

    private List<byte[]> ReadBucketValues(string bucket) => [.. EtcdDatabase.ReadSmall(database, bucket).Values];

    private T Parse<T>(MessageParser<T> parser, string bucket, ReadOnlySpan<byte> bytes)
        where T : IMessage<T>
    {
        try
        {
            return parser.ParseFrom(bytes);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw EtcdFileException.Damaged(database.Path, 0, $"an entry of its bucket {bucket} cannot be read", e);
        }
    }
}
