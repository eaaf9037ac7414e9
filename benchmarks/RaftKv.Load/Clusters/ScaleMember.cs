using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Load.Clusters;

/// <summary>An embedded member in its own process, with the heap limit that .NET sets in a container of 256 MiB. Any failed call ends it.</summary>
internal sealed class ScaleMember : IDisposable
{
    public const long ContainerBytes = 256L << 20;
    public const int KeyBytes = 16;

    private const string Command = "as-scale-member";
    private const int PutsPerTransaction = 100;
    private const int Callers = 4;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly Process _process;

    /// <param name="setup">What the member needs to know.</param>
    public ScaleMember(Setup setup) =>
        _process = ChildProcess.Start([Command, JsonSerializer.Serialize(setup)], [new("DOTNET_GCHeapHardLimit", $"{ContainerBytes / 4 * 3:X}")]);

    /// <summary>If the arguments ask for such a member, serves commands until the input ends.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var json])
            return false;
        Child child = new(JsonSerializer.Deserialize<Setup>(json)!);
        // The first reading comes before the child has done anything, so that it excludes loading the program.
        Usage before = Usage.Measure(default, 0);
        while (await Console.In.ReadLineAsync() is { } line && line.Split(' ') is [var verb, var argument])
        {
            long result = await child.RunAsync(verb, long.Parse(argument, CultureInfo.InvariantCulture));
            Console.WriteLine(JsonSerializer.Serialize(Usage.Measure(before, result)));
            before = Usage.Measure(default, 0);
        }
        return true;
    }

    /// <summary>Runs a command. Returns its result, and what the process has read and written since the previous command.</summary>
    public async Task<Usage> RunAsync(string verb, long argument = 0)
    {
        await _process.StandardInput.WriteLineAsync($"{verb} {argument}");
        return JsonSerializer.Deserialize<Usage>(
            await _process.StandardOutput.ReadLineAsync() ?? throw new IOException($"A member has ended during '{verb}'."));
    }

    public void Dispose() => ChildProcess.Kill([_process]);

    /// <summary>A member's settings. Member 1 bootstraps the cluster, and member 2 joins it.</summary>
    public sealed record Setup(int Id, int[] Ports, string Directory, string BackupFolder, long Keys, int ValueBytes);

    /// <summary>The bytes that went through a process's read and write calls, and its peak memory.</summary>
    public readonly record struct Usage(long ReadBytes, long WrittenBytes, long PeakResidentBytes, long Result)
    {
        public static Usage Measure(Usage before, long result)
        {
            long[] counters =
                [.. File.ReadLines("/proc/self/io").Take(2).Select(line => long.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture))];
            using Process self = Process.GetCurrentProcess();
            return new(counters[0] - before.ReadBytes, counters[1] - before.WrittenBytes, self.PeakWorkingSet64, result);
        }
    }

    private sealed class Child(Setup setup)
    {
        private KeyValueStore _store = null!;
        private Task _backgroundWrites = Task.CompletedTask;
        private volatile bool _isWriting;

        public async Task<long> RunAsync(string verb, long argument)
        {
            switch (verb)
            {
                case "count":
                    return await _store.CountAsync(KeyRange.All);
                case "revision":
                    return _store.Status.Revision;
                case "size":
                    return _store.Status.StoreBytesUsed;
                case "restore":
                    return RestorePoint.Find(new RestoreOptions { Folder = setup.BackupFolder }).Restore(CreateOptions());
                default:
                    await StartAction(verb, argument);
                    return 0;
            }
        }

        private static async Task WaitUntilAsync(Func<bool> condition)
        {
            while (!condition())
                await Task.Delay(PollInterval);
        }

        // Odd numbers are left free for the inserts.
        private static byte[] KeyOf(long number) => Encoding.ASCII.GetBytes($"/scale/{number:D9}");

        private Task StartAction(string verb, long argument) => verb switch
        {
            "open" => OpenAsync(CreateOptions()),
            "open-restoring" => OpenAsync(CreateOptions(restore: new RestoreOptions { Folder = setup.BackupFolder })),
            "back-up" => BackUpAsync(),
            "close" => _store.DisposeAsync().AsTask(),
            "fill" => PutAsync(setup.Keys, static index => 2 * index),
            "skewed" => PutAsync(argument, SkewedKey),
            "insert" => PutAsync(argument, index => (2 * (index * 1_000_000_007 % setup.Keys)) + 1),
            "start-writes" => Task.FromResult(_backgroundWrites = WriteInBackgroundAsync()),
            "stop-writes" => StopWritesAsync(),
            "catch-up" => WaitUntilAsync(() => _store.Status is { NotReadyReason: null } status && status.Revision >= argument),
            "doctor" => CompareHashesAsync(),
            "remove" => _store.Members.RemoveAsync(new NodeId(argument)),
            _ => throw new UnreachableException(verb),
        };

        private KeyValueStoreOptions CreateOptions(BackupOptions? backup = null, RestoreOptions? restore = null) => new()
        {
            DataDirectory = setup.Directory,
            NodeId = new NodeId(setup.Id),
            Listen = AddressOf(setup.Id),
            Members = setup.Id == 1 ? new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = AddressOf(1) } : [],
            JoinThrough = setup.Id == 1 ? null : AddressOf(1),
            HistoryBytesMax = Math.Max(1 << 20, setup.Keys * setup.ValueBytes / 20),
            Backup = backup,
            Restore = restore,
        };

        private IPEndPoint AddressOf(int id) => new(IPAddress.Loopback, setup.Ports[id - 1]);

        private async Task OpenAsync(KeyValueStoreOptions options) => _store = await KeyValueStore.OpenAsync(options);

        private async Task BackUpAsync()
        {
            await OpenAsync(CreateOptions(new BackupOptions { Folder = setup.BackupFolder, Interval = TimeSpan.FromSeconds(1) }));
            await WaitUntilAsync(() => _store.BackupStatus is { LastGood: not null } or { Failure: not null });
            if (_store.BackupStatus!.Failure is { } failure)
                throw new IOException(failure);
        }

        // The working set is every fifth key, and half of the writes go to an eighth of it. The keys of a transaction differ.
        private long SkewedKey(long index)
        {
            long groups = setup.Keys / 5 / PutsPerTransaction;
            long position = ((long)(groups * Math.Pow(Random.Shared.NextDouble(), 3)) * PutsPerTransaction) + (index % PutsPerTransaction);
            return 2 * 5 * (position * 1_000_000_007 % (groups * PutsPerTransaction));
        }

        private Task PutAsync(long count, Func<long, long> chooseKey)
        {
            long nextIndex = 0;
            return Task.WhenAll(Enumerable.Range(0, Callers).Select(async _ =>
            {
                for (long first; (first = Interlocked.Add(ref nextIndex, PutsPerTransaction) - PutsPerTransaction) < count;)
                {
                    await _store.TransactAsync(Transaction.Always(
                        [.. Enumerable.Range(0, (int)Math.Min(PutsPerTransaction, count - first)).Select(i => CreatePut(chooseKey(first + i)))]));
                }
            }));
        }

        private Operation CreatePut(long number)
        {
            byte[] value = new byte[setup.ValueBytes];
            Random.Shared.NextBytes(value);
            return Operation.Put(KeyOf(number), value);
        }

        private async Task WriteInBackgroundAsync()
        {
            for (_isWriting = true; _isWriting; await Task.Delay(5 * PollInterval))
                await PutAsync(PutsPerTransaction, SkewedKey);
        }

        private Task StopWritesAsync()
        {
            _isWriting = false;
            return _backgroundWrites;
        }

        // Members that have compacted to different revisions have different hashes, so that case is repeated.
        private async Task CompareHashesAsync()
        {
            for (int attempt = 0; attempt < 3; attempt++)
            {
                string json = await _store.Diagnostics.CollectAsync(withHashes: true);
                JsonNode facts = JsonNode.Parse(json, new() { PropertyNameCaseInsensitive = true })!;
                if (facts["Answers"]!.AsArray().Select(member => member!["Hash"]).ToArray() is not [{ } first, { } second])
                    throw new IOException($"A member has sent no hash: {facts}");
                if (JsonNode.DeepEquals(first, second))
                    return;
            }
            throw new IOException("The members' hashes differ.");
        }
    }
}
