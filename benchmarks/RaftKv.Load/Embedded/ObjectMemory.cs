using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Load.Embedded;

/// <summary>
/// A replicated object of 50 MB in a process whose heap has the limit of a 512 MiB container. It grows by commands, takes snapshots, undoes a command
/// that throws, and is loaded again.
/// </summary>
internal sealed partial class ObjectMemory : IMeasurement
{
    private const string Child = "--object-memory";
    private const long ContainerBytes = 512L << 20;
    private const int AccountBytes = 100;

    public string Name => "object-memory";

    public static async Task<bool> RunAsChildAsync(string[] arguments)
    {
        if (arguments is not [Child, var directory, var megabytes])
            return false;
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = directory });
        int accounts = int.Parse(megabytes, CultureInfo.InvariantCulture) * 1_000_000 / AccountBytes;
        double snapshot, thrown, rejected;
        using (ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank"))
        {
            for (int first = 0; first < accounts; first += 1000)
                await bank.ExecuteAsync(new Open([.. Enumerable.Range(first, 1000).Select(AccountOf)]));
            await bank.SnapshotAsync();
            snapshot = await TimeAsync(() => bank.SnapshotAsync());
            thrown = await TimeAsync(() => FailAsync(bank, new Debit("nobody")));
            rejected = await TimeAsync(() => FailAsync(bank, new CheckedDebit("nobody")));
            if (bank.Warning is { } warning)
                throw new InvalidOperationException(warning);
        }
        using ReplicatedObject<Bank> loaded = store.OpenObject<Bank, BankJson>("bank");
        if (await loaded.QueryAsync(static state => state.Accounts.Count) != accounts)
            throw new InvalidOperationException("Accounts were lost.");
        using Process self = Process.GetCurrentProcess();
        using Stream json = await store.ReplicatedObjects.ReadStateAsync("bank");
        long bytes = 0;
        for (byte[] buffer = new byte[1 << 16]; await json.ReadAsync(buffer) is > 0 and var count;)
            bytes += count;
        Console.WriteLine(FormattableString.Invariant($"{bytes / 1e6} {self.PeakWorkingSet64 >> 20} {snapshot} {thrown} {rejected}"));
        return true;
    }

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        ProcessStartInfo start = ChildProcess.StartInfo([Child, directory, $"{options.Megabytes ?? 50}"]);
        (start.RedirectStandardOutput, start.Environment["DOTNET_GCHeapHardLimit"]) = (true, $"{ContainerBytes / 4 * 3:X}");
        using Process child = Process.Start(start)!;
        string printed = await child.StandardOutput.ReadToEndAsync();
        await child.WaitForExitAsync();
        if (child.ExitCode != 0)
            return [Figure.Failure("a large object", $"its process ended with code {child.ExitCode}")];
        double[] found = [.. printed.Split(' ').Select(static number => double.Parse(number, CultureInfo.InvariantCulture))];
        return
        [
            new Figure("large object: its state as JSON", found[0], "MB"),
            Figure.Below("large object: peak memory of the process", found[1], ContainerBytes >> 20, "MiB"),
            new Figure("large object: a snapshot", found[2], "ms"),
            new Figure("large object: a command that throws in Apply", found[3], "ms"),
            new Figure("large object: a command that throws in Validate", found[4], "ms"),
        ];
    }

    private static Account AccountOf(int number) => new($"account-{number:D8}", $"Customer number {number:D8}", 1_000_000 + number);

    private static async Task<double> TimeAsync(Func<Task> work)
    {
        long start = Stopwatch.GetTimestamp();
        await work();
        return Stopwatch.GetElapsedTime(start).TotalMilliseconds;
    }

    // Until the state can be read again.
    private static async Task FailAsync(ReplicatedObject<Bank> bank, ICommand<Bank> command)
    {
        try
        {
            await bank.ExecuteAsync(command);
        }
        catch (KeyNotFoundException)
        {
            await bank.QueryAsync(static state => state.Accounts.Count);
            return;
        }
        throw new InvalidOperationException("The command did not throw.");
    }

    internal sealed record Account(string Id, string Owner, long Balance);

    internal sealed class Bank
    {
        public Dictionary<string, Account> Accounts { get; set; } = [];
    }

    internal sealed record Open(Account[] Accounts) : ICommand<Bank>
    {
        public void Apply(Bank state) => Array.ForEach(Accounts, account => state.Accounts[account.Id] = account);
    }

    internal record Debit(string Id) : ICommand<Bank>
    {
        public void Apply(Bank state) => state.Accounts[Id] = state.Accounts[Id] with { Balance = 0 };
    }

    internal sealed record CheckedDebit(string Id) : Debit(Id), IValidatedCommand<Bank>
    {
        public void Validate(Bank state) => _ = state.Accounts[Id];
    }

    [JsonSerializable(typeof(Bank)), JsonSerializable(typeof(Open)), JsonSerializable(typeof(Debit)), JsonSerializable(typeof(CheckedDebit))]
    internal sealed partial class BankJson : JsonSerializerContext;
}
