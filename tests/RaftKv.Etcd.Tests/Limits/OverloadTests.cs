using System.Text.RegularExpressions;
using RaftKv.Etcd.Calls;

namespace RaftKv.Etcd.Tests;

/// <summary>The server does not add to an overload, by its log or by making clients retry in vain.</summary>
public sealed class OverloadTests
{
    [Long]
    [Fact]
    public async Task Slow_requests_are_all_counted_but_not_all_logged()
    {
        using TemporaryFolder folder = new();
        Seat a = new(folder.Path, "a");
        await using ServerRun run =
            await ServerRun.Here([.. a.Flags(), "--warning-apply-duration=1us", "--warning-unary-request-duration=1us"]).ServesAsync();

        await Task.WhenAll(Enumerable.Range(0, 200).Select(number => a.PutAsync($"{number}")));

        Assert.Contains("etcd_server_slow_apply_total 200", (await a.GetAsync("/metrics")).Body, StringComparison.Ordinal);
        await run.DisposeAsync();
        Assert.InRange(Regex.Count(run.Log, "apply request took too long"), 10, 100);
        Assert.InRange(Regex.Count(run.Log, "request stats"), 10, 100);
    }

    [Fact]
    public void The_log_throttle_reports_the_number_of_suppressed_lines_with_the_next_line()
    {
        ManualTime time = new();
        LogThrottle throttle = new(time);
        Assert.Equal(10, Enumerable.Range(0, 25).Count(number => throttle.ShouldLog(out _)));

        time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal((true, 15), (throttle.ShouldLog(out long suppressed), suppressed));
        Assert.Equal((true, 0), (throttle.ShouldLog(out suppressed), suppressed));
    }

    [Long, Slow]
    [Fact]
    public async Task A_deletion_with_an_oversized_response_fails_with_a_non_retryable_code()
    {
        using TemporaryFolder folder = new();
        Seat a = new(folder.Path, "a");
        await using ServerRun run = await ServerRun.Here(a.Flags()).ServesAsync();
        for (int number = 0; number < 40; number++)
            await a.PutAsync($"k{number}", 1 << 20);
        string range = $"\"key\":\"{Seat.Base64("k")}\",\"range_end\":\"{Seat.Base64("l")}\"";

        Assert.Equal(3, (int)(await a.CallAsync("kv/deleterange", $"{{{range},\"prev_kv\":true}}"))["code"]!);

        Assert.Equal("40", (string)(await a.SucceedAsync("kv/deleterange", $"{{{range}}}"))["deleted"]!);
    }
}
