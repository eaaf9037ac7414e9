using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Cli.Directories;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;

namespace RaftKv.Cli.Takeover;

/// <summary>The files of etcd that a store knows of and is ahead of. It is kept in the store, so that a start notices others.</summary>
/// <param name="DatabaseBytes">The length of etcd's database.</param>
/// <param name="DatabaseTime">When it was written last; with the length it spares reading it.</param>
/// <param name="DatabaseHash">Its SHA-256, which outlasts a copy. Every start of etcd changes it.</param>
/// <param name="Backup">Which backup the files were restored from, if no etcd had run on them: <see cref="BackupOf"/>; else null.</param>
/// <param name="State">What the store held when it was made of them; null when that is not known.</param>
internal sealed record EtcdOrigin(long DatabaseBytes, DateTime DatabaseTime, string DatabaseHash, string? Backup, StateMark? State)
{
    private const string FileName = "etcd-origin.json";

    /// <summary>Describes the files as they are now.</summary>
    public static EtcdOrigin Of(string dataDirectory, string? backup, StateMark? state)
    {
        FileInfo database = new(DataLayout.EtcdDatabase(dataDirectory));
        return new EtcdOrigin(database.Length, database.LastWriteTimeUtc, Hash(database), backup, state);
    }

    /// <summary>Reads what a store knows; null when it knows of no files.</summary>
    public static EtcdOrigin? Read(string store)
    {
        string path = Path.Combine(store, FileName);
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize(File.ReadAllBytes(path), EtcdOriginJson.Default.EtcdOrigin) : null;
        }
        catch (JsonException e)
        {
            throw new IOException($"{path} is damaged ({e.Message}); to continue with the store, run raftkv discard-etcd --force.", e);
        }
    }

    public static void Forget(string store)
    {
        if (!File.Exists(Path.Combine(store, FileName)))
            return;
        BusyFiles.Delete(Path.Combine(store, FileName));
        PrivateFiles.FlushDirectory(store);
    }

    /// <summary>Tells restored files apart by the new cluster, its last change and its users; null for files on which a cluster has worked.</summary>
    public static string? BackupOf(EtcdDirectory source)
    {
        // A restore writes a vote into term 1. An etcd that is founded has none there, and its first leader has a later term.
        if (source.Log is not { LastTerm: 1, State: { Term: 1, Vote: not 0 } })
            return null;
        byte[] last = [];
        BoltCursor versions = source.Database.Read(EtcdDatabase.Keys);
        while (versions.MoveNext())
            last = [.. versions.Key, .. versions.Value];
        ulong users = EtcdDatabase.NumberIn(EtcdDatabase.ReadSmall(source.Database, EtcdDatabase.Auth), "authRevision");
        return $"{source.Log.ClusterId:x} {source.Log.NodeId:x} {Math.Max(1, users)} {Convert.ToHexStringLower(SHA256.HashData(last))}";
    }

    public void Write(string store) =>
        PrivateFiles.Write(Path.Combine(store, FileName), JsonSerializer.SerializeToUtf8Bytes(this, EtcdOriginJson.Default.EtcdOrigin));

    /// <summary>This, with the time of a copy, if the files are still those; else null.</summary>
    public EtcdOrigin? Recognize(string dataDirectory)
    {
        FileInfo database = new(DataLayout.EtcdDatabase(dataDirectory));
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
            // It tells an etcd that runs from other causes.
            BoltFile.Open(database.FullName).Dispose();
            throw;
        }
    }
}

[JsonSerializable(typeof(EtcdOrigin))]
internal sealed partial class EtcdOriginJson : JsonSerializerContext;
