using System.Security.Cryptography;
using System.Text;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.EtcdFiles.Snapshots;

/// <summary>An etcd snapshot, which is a database followed by its digest. A database that was copied from a data directory has no digest.</summary>
public sealed class EtcdSnapshotFile : IEtcdContent, IDisposable
{
    private const int DigestBytes = 32;
    private const int SectorBytes = 512;
    private const int BufferBytes = 1 << 20;

    private readonly BoltFile _database;
    private readonly Dictionary<string, byte[]> _metaBucket;
    private readonly long _revisionBump;

    private EtcdSnapshotFile(BoltFile database, long revisionsSkipped)
    {
        (_database, _revisionBump) = (database, revisionsSkipped);
        _metaBucket = EtcdDatabase.ReadSmall(database, EtcdDatabase.Meta);
        foreach (string name in (string[])["consistent_index", "term", "confState"])
            _metaBucket.Remove(name);
        if (revisionsSkipped == 0)
            return;
        byte[] revisionKey = new byte[17];
        EtcdDatabase.WritePlace(revisionKey, FindNewestRevision() + revisionsSkipped, 0, isDeletion: false);
        _metaBucket["scheduledCompactRev"] = revisionKey;
    }

    IReadOnlyDictionary<string, byte[]> IEtcdContent.Meta => _metaBucket;

    /// <summary>The database as it is in the file, with no revisions skipped.</summary>
    internal BoltFile Database => _database;

    /// <summary>Opens a snapshot.</summary>
    /// <param name="path">The file.</param>
    /// <param name="requiresDigest">Whether the digest must be present and correct.</param>
    /// <param name="revisionsSkipped">
    /// How far to raise the revision, so that clients never see a revision twice. A value above 0 also compacts all history, like
    /// <c>--bump-revision</c> with <c>--mark-compacted</c>.
    /// </param>
    /// <param name="progress">Receives the number of bytes verified and the total size. May be null.</param>
    /// <exception cref="EtcdFileException">The file is not a snapshot, or is damaged.</exception>
    public static EtcdSnapshotFile Open(string path, bool requiresDigest, long revisionsSkipped = 0, Action<long, long>? progress = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revisionsSkipped);
        if (!PathProbe.FileExists(path))
            throw new EtcdFileException(path, $"is {(PathProbe.DirectoryExists(path) ? "a directory" : "not there")}; specify a snapshot file.");
        if (requiresDigest)
        {
            using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.Read, 1);
            CheckDigest(file, path, progress);
        }
        return OpenOrClose(BoltFile.Open(path), revisionsSkipped);
    }

    /// <summary>Verifies and opens a snapshot in an open file, which need not have a name. Disposing the snapshot closes the file.</summary>
    internal static EtcdSnapshotFile Open(FileStream file)
    {
        file.Position = 0;
        CheckDigest(file, file.Name, progress: null);
        return OpenOrClose(BoltFile.Open(file.Name, file.SafeFileHandle), revisionsSkipped: 0);
    }

    /// <summary>Reads and summarizes the whole snapshot.</summary>
    public EtcdSnapshotStatus Examine()
    {
        uint hash = 0;
        (long revision, long entryCount) = (0, 0);
        foreach (string bucket in _database.ListBuckets())
        {
            hash = Crc32C.Compute(hash, Encoding.UTF8.GetBytes(bucket));
            BoltCursor cursor = _database.Read(bucket);
            while (cursor.MoveNext())
            {
                hash = Crc32C.Compute(Crc32C.Compute(hash, cursor.Key), cursor.Value);
                entryCount++;
                if (bucket == EtcdDatabase.Keys && EtcdDatabase.TryReadPlace(cursor.Key, out long entryRevision, out _, out _))
                    revision = entryRevision;
            }
        }
        return new EtcdSnapshotStatus(hash, revision, entryCount, _database.UsedBytes);
    }

    void IEtcdContent.Write(string bucket, BoltWriter writer)
    {
        BoltCursor cursor = _database.Read(bucket);
        while (cursor.MoveNext())
            writer.Add(cursor.Key, cursor.Value);
        // An entry with an empty value marks its revision as used.
        if (bucket == EtcdDatabase.Keys && _revisionBump > 0)
            writer.Add(_metaBucket["scheduledCompactRev"], default);
    }

    /// <summary>Closes the file.</summary>
    public void Dispose() => _database.Dispose();

    private long FindNewestRevision()
    {
        long newestRevision = Math.Max(1, EtcdDatabase.CompactedRevision(_metaBucket));
        BoltCursor cursor = _database.Read(EtcdDatabase.Keys);
        while (cursor.MoveNext())
        {
            if (EtcdDatabase.TryReadPlace(cursor.Key, out long revision, out _, out _))
                newestRevision = Math.Max(newestRevision, revision);
        }
        return newestRevision;
    }

    private static EtcdSnapshotFile OpenOrClose(BoltFile database, long revisionsSkipped)
    {
        try
        {
            return new EtcdSnapshotFile(database, revisionsSkipped);
        }
        catch
        {
            database.Dispose();
            throw;
        }
    }

    private static void CheckDigest(FileStream file, string path, Action<long, long>? progress)
    {
        PackedFileDetector.ThrowIfPacked(file.SafeFileHandle, path);
        long databaseBytes = file.Length - DigestBytes;
        if (databaseBytes < 0 || file.Length % SectorBytes != DigestBytes)
        {
            throw new EtcdFileException(
                path, "has no digest at its end: it is either an incomplete snapshot or a copied database. Save it again, or add --skip-hash-check.");
        }
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] buffer = new byte[BufferBytes];
        for (long hashedBytes = 0; hashedBytes < databaseBytes;)
        {
            int count = (int)Math.Min(buffer.Length, databaseBytes - hashedBytes);
            file.ReadExactly(buffer, 0, count);
            hash.AppendData(buffer, 0, count);
            hashedBytes += count;
            progress?.Invoke(hashedBytes, databaseBytes);
        }
        byte[] storedDigest = new byte[DigestBytes];
        file.ReadExactly(storedDigest);
        if (!hash.GetHashAndReset().AsSpan().SequenceEqual(storedDigest))
            throw new EtcdFileException(path, databaseBytes, "does not match its digest: the file is damaged. Take another snapshot.");
    }
}
