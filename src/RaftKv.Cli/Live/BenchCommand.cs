using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Etcd.Clients;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv bench</c>: measures the throughput and latency of puts or reads on a running cluster.</summary>
internal static class BenchCommand
{
    private const string KeyPrefix = "raftkv-bench/";

    public static Command Create(CommandOutputWriter output, ServerConnectionOptions server)
    {
        Argument<string> kindArgument = new("kind") { Description = "put or get" };
        kindArgument.AcceptOnlyFromAmong("put", "get");
        Option<int> clientsOption = new("--clients") { Description = "the number of concurrent requests", DefaultValueFactory = _ => 100 };
        Option<int> totalOption = new("--total") { Description = "the total number of requests", DefaultValueFactory = _ => 10_000 };
        Option<int> valueSizeOption = new("--val-size") { Description = "the value size, in bytes", DefaultValueFactory = _ => 256 };
        Option<string> formatOption = CommandOutputWriter.FormatOption();
        Command command = new("bench", $"benchmark a running cluster; puts use keys under {KeyPrefix}")
        {
            kindArgument,
            clientsOption,
            totalOption,
            valueSizeOption,
            formatOption,
        };
        server.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            IReadOnlyList<EtcdConnection> members = server.ConnectToEachEndpoint(parsed);
            byte[] value = new byte[Math.Max(0, parsed.GetValue(valueSizeOption))];
            bool isPut = parsed.GetValue(kindArgument) == "put";
            int count = Math.Max(1, parsed.GetValue(totalOption));
            TimeSpan[] latencies = new TimeSpan[count];
            int lastRequestIndex = -1;
            async Task RunWorkerAsync(EtcdConnection member)
            {
                for (int index = Interlocked.Increment(ref lastRequestIndex); index < count; index = Interlocked.Increment(ref lastRequestIndex))
                {
                    byte[] key = Encoding.ASCII.GetBytes($"{KeyPrefix}{index:x8}");
                    long startedAt = TimeProvider.System.GetTimestamp();
                    await (isPut ? member.PutAsync(key, value, cancellationToken) : member.ReadAsync(key, cancellationToken)).ConfigureAwait(false);
                    latencies[index] = TimeProvider.System.GetElapsedTime(startedAt);
                    output.ShowProgress("requests", index + 1, count);
                }
            }
            long benchmarkStartedAt = TimeProvider.System.GetTimestamp();
            IEnumerable<int> workers = Enumerable.Range(0, Math.Max(1, parsed.GetValue(clientsOption)));
            await Task.WhenAll(workers.Select(index => RunWorkerAsync(members[index % members.Count]))).ConfigureAwait(false);
            TimeSpan elapsed = TimeProvider.System.GetElapsedTime(benchmarkStartedAt);
            foreach (EtcdConnection member in members)
                member.Dispose();
            Array.Sort(latencies);
            output.Write(parsed.GetValue(formatOption)!, new JsonObject
            {
                ["requests/s"] = Math.Round(count / elapsed.TotalSeconds),
                ["median ms"] = ToRoundedMilliseconds(latencies[count / 2]),
                ["99 % ms"] = ToRoundedMilliseconds(latencies[count * 99L / 100]),
                ["slowest ms"] = ToRoundedMilliseconds(latencies[^1]),
            });
        });
        return command;
    }

    private static double ToRoundedMilliseconds(TimeSpan time) => Math.Round(time.TotalMilliseconds, 2);
}
