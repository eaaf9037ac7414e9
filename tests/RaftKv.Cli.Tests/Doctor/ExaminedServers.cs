using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Doctor;

/// <summary>Runs of <c>raftkv serve</c>. One with a slow disk is a process under strace.</summary>
internal sealed class ExaminedServers : IExaminedCluster
{
    private readonly TemporaryFolder _folder = new();
    private readonly Seat[] _seats;
    private readonly ServerRun?[] _runs;

    public ExaminedServers(int size)
    {
        _seats = [.. Enumerable.Range(0, size).Select(member => new Seat(_folder.Path, $"m{member}"))];
        _runs = new ServerRun?[size];
    }

    public string[] Flags => [$"--endpoints={_seats[0].ClientUrl}"];

    public async Task StartAsync(MemberSetup setup, params int[] members)
    {
        string? strace = setup.FlushDelay > TimeSpan.Zero ? await Strace.RequireAsync() : null;
        string delay = $"delay_enter={(long)setup.FlushDelay.TotalMilliseconds}ms:when={setup.QuickFlushes + 1}+";
        foreach (int member in members)
        {
            // The put that fills a disk is committed but cannot be applied, so it times out.
            _runs[member] = strace is null
                ? ServerRun.Here(FlagsOf(member, setup), expectsTimeout: setup.Disk is not null)
                : ServerRun.Apart(
                    [strace, "--seccomp-bpf", .. Strace.Injecting("fdatasync", delay), "serve", .. FlagsOf(member, setup)], _folder.Path);
        }
        await Task.WhenAll(members.Select(member => _runs[member]!.ServesAsync()));
    }

    public async Task StopAsync(int member)
    {
        if (_runs[member] is { } run)
            await run.DisposeAsync();
    }

    public async Task<string> NameAsync(int member) => $"{await _seats[member].IdAsync():x}";

    public async Task<bool> TryPutAsync(string key, int valueBytes) => (await _seats[0].PutAsync(key, valueBytes))["code"] is null;

    public string DirectoryOf(int member) => _seats[member].DataDirectory;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Enumerable.Range(0, _runs.Length).Select(StopAsync));
        _folder.Dispose();
    }

    // Of a flag that is given twice the second counts.
    private List<string> FlagsOf(int member, MemberSetup setup)
    {
        List<string> flags = [.. _seats[member].Flags(_seats)];
        if (setup.Disk is not null)
            flags.Add($"--data-dir={Path.Combine(setup.Disk, "data")}");
        if (setup.QuotaBytes > 0)
            flags.Add($"--quota-backend-bytes={setup.QuotaBytes}");
        if (setup.BackupFolder is not null)
            flags.AddRange($"--backup-folder={setup.BackupFolder}", "--backup-interval=1s");
        if (setup.Certificates is { } files)
            flags.AddRange([.. files.ServerFlags, $"--listen-client-urls={_seats[member].ClientUrl},https://127.0.0.1:{TestServer.FreePort()}"]);
        return flags;
    }
}
