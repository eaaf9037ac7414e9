using System.Diagnostics;
using System.Globalization;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.Etcd.Tests;

/// <summary>
/// A take-over that is killed at any moment begins again with the next start, and ends as one that was not. More moments than a few:
/// <c>RAFTKV_KILLS=100</c>.
/// </summary>
public sealed class TakeoverKillTests
{
    private const int Keys = 30_000;

    [Fact, External, Slow]
    public async Task A_killed_takeover_restarts_and_produces_the_same_data()
    {
        Programs.Require("etcdctl");
        int kills = int.Parse(Environment.GetEnvironmentVariable("RAFTKV_KILLS") ?? "3", CultureInfo.InvariantCulture);
        int seed = int.Parse(Environment.GetEnvironmentVariable("RAFTKV_SEED") ?? "1", CultureInfo.InvariantCulture);
        Random random = new(seed);
        using TemporaryFolder folder = new();
        try
        {
            string data = Path.Combine(folder.Path, "data");
            string peer = $"http://127.0.0.1:{TestServer.FreePort()}";
            EtcdMemberInfo[] members = [new() { Id = 77, Name = "default", PeerUrls = [peer] }];
            EtcdDirectoryWriter.Write(data, 99, 77, members, new ManyKeys());
            long whole = await MeasureAsync(Path.Combine(folder.Path, "whole"), data);
            for (int kill = 0; kill < kills; kill++)
            {
                Forget(data, keeps: random.Next(2) == 0);
                await KillAsync(data, random.NextInt64(whole + (whole / 8)));
            }
            await using TestServer server = await TestServer.StartAsync($"--data-dir={data}");
            string counted = await Etcdctl.RunAsync(server, "get '' --prefix --limit=1 -w fields");
            Assert.Contains($"\"Count\" : {Keys}", counted, StringComparison.Ordinal);
            Assert.Contains($"\"Revision\" : {Keys + 1}", await Etcdctl.RunAsync(server, "get none -w fields"), StringComparison.Ordinal);
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"Repeat it with RAFTKV_SEED={seed} RAFTKV_KILLS={kills}.", e);
        }
    }

    // How much a take-over writes.
    private static async Task<long> MeasureAsync(string copy, string data)
    {
        Directory.CreateDirectory(copy);
        await Programs.RunAsync("cp", "", "-r", Path.Combine(data, "member"), copy);
        await using (await TestServer.StartAsync($"--data-dir={copy}"))
            return Written(copy);
    }

    // A start that went through leaves nothing to be killed; one that did not goes on, or not, from what it left.
    private static void Forget(string data, bool keeps)
    {
        string member = Path.Combine(data, "member");
        if (Directory.Exists(Path.Combine(member, "raftkv")) || !keeps)
            Array.ForEach(Directory.GetDirectories(member, "raftkv*"), folder => Directory.Delete(folder, recursive: true));
    }

    // Killed once it has written so much, or serves clients.
    private static async Task KillAsync(string data, long bytes)
    {
        ProcessStartInfo start = new("dotnet") { RedirectStandardError = true };
        foreach (string argument in (string[])[Path.Combine(AppContext.BaseDirectory, "RaftKv.Cli.dll"), "serve", $"--data-dir={data}",
            $"--listen-client-urls=http://127.0.0.1:{TestServer.FreePort()}", "--advertise-client-urls=http://127.0.0.1:1",
            $"--listen-peer-urls=http://127.0.0.1:{TestServer.FreePort()}"])
            start.ArgumentList.Add(argument);
        using Process process = Process.Start(start)!;
        Task serving = Task.Run(async () =>
        {
            while (await process.StandardError.ReadLineAsync() is { } line && !line.Contains("ready to serve", StringComparison.Ordinal))
            {
            }
        });
        using PeriodicTimer look = new(TimeSpan.FromMilliseconds(1), TimeProvider.System);
        while (Written(data) < bytes && !serving.IsCompleted)
            await look.WaitForNextTickAsync();
        process.Kill();
        await process.WaitForExitAsync();
        await serving;
    }

    private static long Written(string data)
    {
        try
        {
            return new DirectoryInfo(data).EnumerateFiles("*", SearchOption.AllDirectories)
                .Where(file => file.FullName.Contains("/member/raftkv", StringComparison.Ordinal)).Sum(file => file.Length);
        }
        catch (Exception e) when (e is IOException)
        {
            return 0;       // a file went while it was looked at
        }
    }

    private sealed class ManyKeys : IEtcdContent
    {
        public IReadOnlyDictionary<string, byte[]> Meta { get; } = new Dictionary<string, byte[]>();

        public void Write(string bucket, BoltWriter writer)
        {
            if (bucket != EtcdDatabase.Keys)
                return;
            KeyWriter keys = new(writer);
            for (int at = 0; at < Keys; at++)
                keys.Put((at + 2, 0), System.Text.Encoding.ASCII.GetBytes($"key/{(long)at * 7919 % Keys:d8}"), new byte[100], at + 2, 1, 0);
        }
    }
}
