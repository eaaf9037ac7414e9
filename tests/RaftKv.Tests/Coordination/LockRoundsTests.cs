using System.Diagnostics;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Coordination;

/// <summary>Three real processes want one lock, and whoever holds it is killed or frozen. <c>RAFTKV_ROUNDS</c> multiplies the rounds.</summary>
[Long]
public sealed class LockRoundsTests
{
    private const int RoundsAtOnce = 4;

    private static readonly TimeSpan RoundTimeout = TimeSpan.FromMinutes(10);

    [Fact, Slow]
    public async Task A_lock_stays_exclusive_across_processes_while_holders_are_killed_and_frozen()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Signals are sent with kill.");
        int rounds = Seeds.Rounds(RoundsAtOnce);
        ProcessStartInfo start = new(Path.Combine(AppContext.BaseDirectory, "RaftKv.LockRounds"), ["--rounds", $"{rounds}", "--time-to-live", "1000"])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using Process run = Process.Start(start)!;
        Task<string> output = run.StandardOutput.ReadToEndAsync();
        Task<string> errors = run.StandardError.ReadToEndAsync();
        try
        {
            await run.WaitForExitAsync(TestContext.Current.CancellationToken).WaitAsync(RoundTimeout * rounds);
        }
        finally
        {
            if (!run.HasExited)
                run.Kill(entireProcessTree: true);
        }

        Assert.True(run.ExitCode == 0, await output + await errors);
        Assert.Contains($"{rounds} rounds, ", await output, StringComparison.Ordinal);
    }
}
