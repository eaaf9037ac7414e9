using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Http.Json;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/own-state.md. Three processes of that very text, with a customer at each all the time.</summary>
[Long]
public sealed class ReadmeBankTests : IDisposable
{
    private const long Total = 1_000_000;

    private const string Close = """
        app.MapPost("/closings", (Close close, ReplicatedObject<Bank> bank) => bank.ExecuteAsync(close));
        app.Run();

        record Close(string Account) : ICommand<Bank, long>
        {
            public long Apply(Bank bank)
            {
                bank.Accounts.Remove(Account, out long left);
                bank.Accounts["reserve"] += left;
                return left;
            }
        }
        """;

    private readonly TemporaryFolder _folder = new();
    private readonly HttpClient _http = new() { Timeout = TimeSpan.FromMinutes(1) };
    private readonly IReadOnlyList<IPEndPoint> _ports = FreePorts.Pick(6);
    private readonly Process?[] _replicas = new Process?[3];
    private readonly ConcurrentQueue<string> _log = new();

    // Of each customer's transfers of 1 to an account of his own.
    private readonly long[] _acknowledged = new long[3];
    private readonly long[] _sent = new long[3];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void The_readme_bank_example_has_at_most_thirty_lines() => Assert.InRange(BankProgram.Text.Count(letter => letter == '\n'), 1, 30);

    [Slow]
    [Fact(Timeout = 900_000)]
    public async Task The_bank_conserves_money_through_leader_kills_a_wiped_member_and_an_upgrade()
    {
        string first = BankProgram.Build(BankProgram.Text, Path.Combine(_folder.Path, "first"));
        string upgraded = BankProgram.Text.Replace("app.Run();", Close, StringComparison.Ordinal)
            .Replace("typeof(Transfer))", "typeof(Transfer)), JsonSerializable(typeof(Close))", StringComparison.Ordinal);
        string second = BankProgram.Build(upgraded, Path.Combine(_folder.Path, "second"));
        for (int replica = 0; replica < 3; replica++)
            Start(replica, first);
        using CancellationTokenSource closing = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task[] customers = [.. Enumerable.Range(0, 3).Select(replica => PayAsync(replica, closing.Token))];
        await AuditAsync();
        Assert.Null(await QueryAsync(0, "transfers", new { From = "reserve", Amount = 5 }));

        foreach (bool empties in (bool[])[false, true])
        {
            int leader = -1;
            await Until.True(async () => await QueryAsync(leader = (leader + 1) % 3, "role") == "Leader", "one leads");
            await EndAsync(leader, static process => process.Kill());
            if (empties)
                Directory.Delete(DirectoryOf(leader), recursive: true);
            await UntilPaidAsync((leader + 1) % 3);
            Start(leader, first);
            await AuditAsync();
        }
        for (int replica = 0; replica < 3; replica++)
        {
            await QueryAsync(replica, "stop");
            await EndAsync(replica, static _ => { });
            Start(replica, second);
            await AuditAsync();
        }
        await closing.CancelAsync();
        await Task.WhenAll(customers);

        await Until.True(async () => await QueryAsync(1, "closings", new { Account = "customer0" }) is not null, "the new command is taken");
        _acknowledged[0] = 0;
        Assert.DoesNotContain("customer0", await CheckAsync(2));
        Assert.DoesNotContain(_log, line => line.Contains("The object 'bank' is", StringComparison.Ordinal));
    }

    public void Dispose()
    {
        foreach (Process process in _replicas.OfType<Process>())
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }
        foreach (string line in _log.TakeLast(200))
            TestContext.Current.TestOutputHelper?.WriteLine(line);
        _http.Dispose();
        _folder.Dispose();
    }

    private string DirectoryOf(int replica) => Path.Combine(_folder.Path, $"data{replica}");

    private void Start(int replica, string program)
    {
        string[] arguments =
        [
            program, $"--urls=http://{_ports[replica]}", $"--RaftKv:Peers={string.Join(',', _ports.Skip(3))}",
            $"--RaftKv:Listen={_ports[3 + replica]}", $"--RaftKv:DataDirectory={DirectoryOf(replica)}", "--Logging:LogLevel:Microsoft=Warning",
            "--Logging:Console:FormatterName=simple", "--Logging:Console:FormatterOptions:SingleLine=true",
        ];
        ProcessStartInfo start = new("dotnet", arguments) { WorkingDirectory = Path.GetDirectoryName(program), RedirectStandardOutput = true };
        // They live too briefly for a second compilation to pay.
        start.Environment["DOTNET_TC_CallCounting"] = "0";
        Process process = _replicas[replica] = Process.Start(start)!;
        process.OutputDataReceived += (_, line) => _log.Enqueue($"{replica}: {line.Data}");
        process.BeginOutputReadLine();
    }

    private async Task EndAsync(int replica, Action<Process> end)
    {
        end(_replicas[replica]!);
        await _replicas[replica]!.WaitForExitAsync(Token);
        _replicas[replica]!.Dispose();
        _replicas[replica] = null;
    }

    private async Task PayAsync(int replica, CancellationToken closing)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(100), TimeProvider.System);
        while (await pace.WaitForNextTickAsync(CancellationToken.None) && !closing.IsCancellationRequested)
        {
            // So that few transfers are left in doubt, and one that counts twice shows.
            if (await QueryAsync(replica, "ready") is null)
                continue;
            Interlocked.Increment(ref _sent[replica]);
            if (await QueryAsync(replica, "transfers", new { From = "reserve", To = $"customer{replica}", Amount = 1 }) == "true")
                Interlocked.Increment(ref _acknowledged[replica]);
        }
    }

    private Task UntilPaidAsync(int replica)
    {
        long before = Volatile.Read(ref _acknowledged[replica]);
        return Until.True(() => Volatile.Read(ref _acknowledged[replica]) >= before + 3, $"replica {replica} takes transfers");
    }

    private async Task AuditAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(UntilPaidAsync));
        for (int replica = 0; replica < 3; replica++)
            await CheckAsync(replica);
    }

    private async Task<Dictionary<string, long>> CheckAsync(int replica)
    {
        long[] acknowledged = [.. _acknowledged];
        string? response = null;
        await Until.True(async () => (response = await QueryAsync(replica, "accounts")) is not null, $"replica {replica} tells its accounts");
        Dictionary<string, long> accounts = System.Text.Json.JsonSerializer.Deserialize<Dictionary<string, long>>(response!)!;
        Assert.Equal(Total, accounts.Values.Sum());
        for (int customer = 0; customer < 3; customer++)
            Assert.InRange(accounts.GetValueOrDefault($"customer{customer}"), acknowledged[customer], Volatile.Read(ref _sent[customer]));
        return accounts;
    }

    // Null if the replica is down or refuses.
    private async Task<string?> QueryAsync(int replica, string path, object? body = null)
    {
        Uri address = new($"http://{_ports[replica]}/{path}");
        try
        {
            using HttpResponseMessage response = await (body is null ? _http.GetAsync(address, Token) : _http.PostAsJsonAsync(address, body, Token));
            return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(Token) : null;
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }
}
