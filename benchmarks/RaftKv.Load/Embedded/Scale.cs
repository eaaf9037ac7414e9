using System.Diagnostics;

namespace RaftKv.Load.Embedded;

/// <summary>
/// Takes stores of several sizes through their whole life, within the memory of a small container. No call may fail, and the bytes that each step
/// reads and writes for a key may at most double from the first size to any other.
/// </summary>
internal sealed class Scale : IMeasurement
{
    private const int DefaultValueBytes = 200;

    // A restore by the setting needs the backup, a temporary store, and three times that store's size to sort in a file.
    private const int DiskBytesPerDataByte = 6;
    private const long LogBytes = 1L << 30;

    // The skewed writes and the inserts each change one key in this many.
    private const int KeysPerWrite = 10;

    public string Name => "scale";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        int[] sizes = options.StoreSizes ?? [1024, 10_240];
        long neededBytes = (DiskBytesPerDataByte * ((long)sizes.Max() << 20)) + LogBytes;
        long freeBytes = new DriveInfo(directory).AvailableFreeSpace;
        if (!OperatingSystem.IsLinux())
            return [Figure.Failure(Name, "it needs Linux, which counts the bytes that a process reads and writes")];
        if (freeBytes < neededBytes)
            return [Figure.Failure(Name, $"it needs {neededBytes >> 20:N0} MiB on the disk, and {freeBytes >> 20:N0} MiB are free; see --directory")];

        List<Figure> figures = [];
        Dictionary<string, double> firstBytesPerKey = [];
        foreach (int megabytes in sizes)
        {
            string folder = Directory.CreateDirectory(Path.Combine(directory, $"{megabytes}")).FullName;
            Life life = new(folder, megabytes, options.SizesOr(DefaultValueBytes)[0], firstBytesPerKey);
            await life.RunAsync();
            figures.AddRange(life.Figures);
            Directory.Delete(folder, recursive: true);
        }
        return figures;
    }

    private sealed class Life(string folder, int megabytes, int valueBytes, Dictionary<string, double> firstBytesPerKey)
    {
        private readonly long _keys = ((long)megabytes << 20) / (ScaleMember.KeyBytes + valueBytes);
        private readonly int[] _ports = Loopback.FreePorts(2);
        private long _stepBytes;
        private long _peakResidentBytes;

        public List<Figure> Figures { get; } = [];

        private long Writes => _keys / KeysPerWrite;

        public async Task RunAsync()
        {
            await WriteUntilKilledAsync();
            await RestartAndGrowAsync();
            using (ScaleMember member = Start("first"))
            {
                await MeasureAsync("backup", _keys, () => RunAsync(member, "back-up"));
                await RunAsync(member, "close");
            }
            Directory.Delete(Path.Combine(folder, "first"), recursive: true);
            await RestoreAsync("offline restore", "restore", "open");
            await RestoreAsync("restore by the setting", "open-restoring");
            Figures.Add(
                Figure.Below($"{megabytes:N0} MiB: peak memory of a member", _peakResidentBytes >> 20, ScaleMember.ContainerBytes >> 20, "MiB"));
        }

        private async Task WriteUntilKilledAsync()
        {
            using ScaleMember member = Start("first");
            await RunAsync(member, "open");
            await MeasureAsync("fill in key order", _keys, () => RunAsync(member, "fill"));
            await MeasureAsync("skewed writes", Writes, () => RunAsync(member, "skewed", Writes));
            await MeasureAsync("random inserts", Writes, () => RunAsync(member, "insert", Writes));
            Figures.Add(new Figure($"{megabytes:N0} MiB: space in use by {_keys + Writes:N0} keys", await RunAsync(member, "size") >> 20, "MiB"));
            await RunAsync(member, "start-writes");
        }

        private async Task RestartAndGrowAsync()
        {
            using ScaleMember member = Start("first");
            await MeasureAsync("restart after a kill", _keys, async () =>
            {
                await RunAsync(member, "open");
                await CheckKeysAsync(member);
            });
            using (ScaleMember added = Start("second", id: 2))
            {
                await MeasureAsync("new member under writes", _keys, async () =>
                {
                    await RunAsync(member, "start-writes");
                    await RunAsync(added, "open");
                    await RunAsync(added, "catch-up", await RunAsync(member, "revision"));
                    await RunAsync(member, "stop-writes");
                    await CheckKeysAsync(added);
                });
                await MeasureAsync("doctor", _keys, async () =>
                {
                    await RunAsync(member, "doctor");
                    await RunAsync(added, "revision");
                });
                await RunAsync(member, "remove", 2);
            }
            Directory.Delete(Path.Combine(folder, "second"), recursive: true);
            await RunAsync(member, "close");
        }

        private async Task RestoreAsync(string step, params string[] commands)
        {
            using (ScaleMember member = Start("restored"))
            {
                await MeasureAsync(step, _keys, async () =>
                {
                    foreach (string command in commands)
                        await RunAsync(member, command);
                    await CheckKeysAsync(member);
                });
            }
            Directory.Delete(Path.Combine(folder, "restored"), recursive: true);
        }

        private ScaleMember Start(string name, int id = 1) =>
            new(new ScaleMember.Setup(id, _ports, Path.Combine(folder, name), Path.Combine(folder, "backups"), _keys, valueBytes));

        private async Task CheckKeysAsync(ScaleMember member)
        {
            if (await RunAsync(member, "count") is var count && count != _keys + Writes)
                throw new InvalidOperationException($"The store has {count} keys instead of {_keys + Writes}.");
        }

        private async Task<long> RunAsync(ScaleMember member, string verb, long argument = 0)
        {
            ScaleMember.Usage usage = await member.RunAsync(verb, argument);
            _stepBytes += usage.ReadBytes + usage.WrittenBytes;
            _peakResidentBytes = Math.Max(_peakResidentBytes, usage.PeakResidentBytes);
            return usage.Result;
        }

        private async Task MeasureAsync(string step, long keys, Func<Task> run)
        {
            (long start, _stepBytes) = (Stopwatch.GetTimestamp(), 0);
            await run();
            double bytesPerKey = (double)_stepBytes / keys;
            string what = $"{megabytes:N0} MiB: {step} ({Stopwatch.GetElapsedTime(start).TotalSeconds:0} s), I/O for each key";
            Figures.Add(firstBytesPerKey.TryAdd(step, bytesPerKey)
                ? new Figure(what, bytesPerKey, "B")
                : Figure.Against(what, bytesPerKey, firstBytesPerKey[step], "B", "at most 2 x", bytesPerKey <= 2 * firstBytesPerKey[step]));
            // A large size takes long, and a later failure must not lose the figures so far.
            await Console.Error.WriteLineAsync($"{Figures[^1].Line()}; peak memory so far {_peakResidentBytes >> 20} MiB");
        }
    }
}
