using System.Diagnostics;
using Etcdserverpb;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Members;

namespace RaftKv.Load.Server;

/// <summary>How long raftkv takes to start on the directory of an etcd with five versions of each key, and to send snapshots of that.</summary>
internal sealed class Takeover : IMeasurement
{
    private const int Versions = 5;
    private const int ValueBytes = 350;

    public string Name => "takeover";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int keys = options.Keys ?? 1_000_000;
        (long bytes, long start) = (0, 0);
        ClusterSetup setup = new()
        {
            Members = 1,
            Prepare = (name, data, peerUrl) =>
            {
                EtcdMemberInfo member = new() { Id = 2, Name = name, PeerUrls = [peerUrl] };
                EtcdDirectoryWriter.Write(data, 1, member.Id, [member], new HistoryContent(Versions * keys, keys, ValueBytes));
                (bytes, start) = (new FileInfo(Path.Combine(data, "member/snap/db")).Length, Stopwatch.GetTimestamp());
            },
        };
        using ServerCluster cluster = await ServerCluster.StartAsync(options.RaftKv, directory, setup);
        List<Figure> figures =
        [
            Figure.Below($"taking over an etcd database of {bytes >> 20:N0} MiB", Stopwatch.GetElapsedTime(start).TotalSeconds, 60, "s"),
            new Figure("memory at most until then", cluster.Leader.ResidentBytesMost >> 20, "MiB"),
        ];
        using ApiConnection connection = cluster.Connect(), beside = cluster.Connect();
        (double alone, _) = await PutsBeside.RunAsync(beside, Task.Delay(TimeSpan.FromSeconds(options.SecondsOr(5))));
        figures.Add(await SaveAsync(connection, "a snapshot alone"));
        Task<Figure> saving = SaveAsync(connection, "a snapshot with puts beside it");
        (double longest, int failed) = await PutsBeside.RunAsync(beside, saving);
        return
        [
            .. figures,
            await saving,
            Figure.Below("the longest of those puts", longest, 50, "ms") with { Peers = [("without a snapshot", alone)] },
            Figure.Below("those that failed", failed, 1, ""),
        ];
    }

    private static async Task<Figure> SaveAsync(ApiConnection connection, string what)
    {
        long start = Stopwatch.GetTimestamp();
        long bytes = await connection.CallUnreadAsync("etcdserverpb.Maintenance/Snapshot", new SnapshotRequest());
        return Figure.AtLeast(what, bytes / 1e6 / Stopwatch.GetElapsedTime(start).TotalSeconds, 200, "MB/s");
    }
}
