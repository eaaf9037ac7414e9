using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Cli.Directories;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.Cli.Takeover;

/// <summary>Identifies the etcd files that a store supersedes. It is saved in the store, so that a starting server detects changed files.</summary>
/// <param name="DatabaseBytes">The length of etcd's database.</param>
/// <param name="DatabaseTime">The database's modification time. If it and the length match, the hash is not computed.</param>
/// <param name="DatabaseHash">The database's SHA-256, which survives copying. Every start of etcd changes it.</param>
/// <param name="Backup">The result of <see cref="GetBackupFingerprint"/> for restored files that etcd has not run on, otherwise null.</param>
/// <param name="State">The store's state right after the takeover, or null if it is unknown.</param>
internal sealed record EtcdOrigin(long DatabaseBytes, DateTime DatabaseTime, string DatabaseHash, string? Backup, StoreStateSummary? State)
{
    private const string FileName = "etcd-origin.json";

    /// <summary>Describes the files as they are now.</summary>
    public static EtcdOrigin FromCurrentFiles(string dataDirectory, string? backupFingerprint, StoreStateSummary? state)
    {
        FileInfo database = new(DataDirectoryLayout.EtcdDatabasePath(dataDirectory));
        return new EtcdOrigin(database.Length, database.LastWriteTimeUtc, Hash(database), backupFingerprint, state);
    }

    /// <summary>Reads a store's origin record. Returns null if there is none.</summary>
    public static EtcdOrigin? Read(string storePath)
    {
        string path = Path.Combine(storePath, FileName);
        try
        {
            return Exists(storePath) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), EtcdOriginJsonContext.Default.EtcdOrigin) : null;
        }
        catch (JsonException e)
        {
            throw new IOException(
                $"{path} is damaged ({e.Message}); to keep the RaftKv store and delete the old etcd files, copy the data directory and "
                + "run raftkv discard-etcd --force.", e);
        }
    }

    public static bool Exists(string storePath) => PathProbe.FileExists(Path.Combine(storePath, FileName));

    public static void Delete(string storePath)
    {
        if (!Exists(storePath))
            return;
        RetryingFileOperations.Delete(Path.Combine(storePath, FileName));
        OwnerOnlyFiles.FlushDirectory(storePath);
    }

    /// <summary>
    /// Identifies restored files by their cluster and member IDs, auth revision and last change. Returns null if a cluster has run on the files.
    /// </summary>
    public static string? GetBackupFingerprint(EtcdDirectory source)
    {
        // Only a restore or an export writes a vote before any election.
        if (source.Log is not { LastTerm: 1, HasSeenElection: false, State.Vote: not 0 })
            return null;
        byte[] lastKeyVersionBytes = [];
        BoltCursor versionCursor = source.Database.Read(EtcdDatabase.Keys);
        while (versionCursor.MoveNext())
            lastKeyVersionBytes = [.. versionCursor.Key, .. versionCursor.Value];
        ulong authRevision = EtcdDatabase.NumberIn(EtcdDatabase.ReadSmall(source.Database, EtcdDatabase.Auth), "authRevision");
        return $"{source.Log.ClusterId:x} {source.Log.NodeId:x} {Math.Max(1, authRevision)} "
            + $"{Convert.ToHexStringLower(SHA256.HashData(lastKeyVersionBytes))}";
    }

    public void Write(string storePath) =>
        OwnerOnlyFiles.WriteAtomically(
            Path.Combine(storePath, FileName), JsonSerializer.SerializeToUtf8Bytes(this, EtcdOriginJsonContext.Default.EtcdOrigin));

    /// <summary>Returns this record with the database's current modification time if the database is unchanged, otherwise null.</summary>
    public EtcdOrigin? WithFileTimeIfUnchanged(string dataDirectory)
    {
        FileInfo database = new(DataDirectoryLayout.EtcdDatabasePath(dataDirectory));
        return database.Length == DatabaseBytes && (database.LastWriteTimeUtc == DatabaseTime || Hash(database) == DatabaseHash)
            ? this with { DatabaseTime = database.LastWriteTimeUtc }
            : null;
    }

    private static string Hash(FileInfo database)
    {
        try
        {
            using FileStream file = database.OpenRead();
            return Convert.ToHexStringLower(SHA256.HashData(file));
        }
        catch (IOException)
        {
            // BoltFile.Open throws a clearer error if the cause is a running etcd.
            BoltFile.Open(database.FullName).Dispose();
            throw;
        }
    }
}

[JsonSerializable(typeof(EtcdOrigin))]
internal sealed partial class EtcdOriginJsonContext : JsonSerializerContext;
