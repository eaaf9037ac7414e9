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

    public static Command Create(CommandOutputWriter output, ServerConnectionOptions serverOptions)
    {
        Argument<string> kindArgument = new("kind") { Description = "put or get" };
        kindArgument.AcceptOnlyFromAmong("put", "get");
        Option<int> clientsOption = new("--clients") { Description = "the number of concurrent requests", DefaultValueFactory = _ => 100 };
        Option<int> totalOption = new("--total") { Description = "the total number of requests", DefaultValueFactory = _ => 10_000 };
        Option<int> valueSizeOption = new("--val-size") { Description = "the value size, in bytes", DefaultValueFactory = _ => 256 };
        Option<string> formatOption = CommandOutputWriter.CreateFormatOption();
        Command command = new("bench", $"benchmark a running cluster; puts use keys under {KeyPrefix}")
        {
            kindArgument,
            clientsOption,
            totalOption,
            valueSizeOption,
            formatOption,
        };
        serverOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            IReadOnlyList<EtcdConnection> connections = serverOptions.ConnectToEachEndpoint(parsed);
            byte[] value = new byte[Math.Max(0, parsed.GetValue(valueSizeOption))];
            bool isPut = parsed.GetValue(kindArgument) == "put";
            int requestCount = Math.Max(1, parsed.GetValue(totalOption));
            TimeSpan[] latencies = new TimeSpan[requestCount];
            int lastRequestIndex = -1;
            async Task RunWorkerAsync(EtcdConnection connection)
            {
                for (int index = Interlocked.Increment(ref lastRequestIndex); index < requestCount; index =
                    Interlocked.Increment(ref lastRequestIndex))
                {
                    byte[] key = Encoding.ASCII.GetBytes($"{KeyPrefix}{index:x8}");
                    long startedAt = TimeProvider.System.GetTimestamp();
                    await (isPut ? connection.PutAsync(key, value, cancellationToken) : connection.ReadAsync(key, cancellationToken))
                        .ConfigureAwait(false);
                    latencies[index] = TimeProvider.System.GetElapsedTime(startedAt);
                    output.ShowProgress("requests", index + 1, requestCount);
                }
            }
            long benchmarkStartedAt = TimeProvider.System.GetTimestamp();
            IEnumerable<int> workerIndexes = Enumerable.Range(0, Math.Max(1, parsed.GetValue(clientsOption)));
            await Task.WhenAll(workerIndexes.Select(index => RunWorkerAsync(connections[index % connections.Count]))).ConfigureAwait(false);
            TimeSpan elapsed = TimeProvider.System.GetElapsedTime(benchmarkStartedAt);
            foreach (EtcdConnection connection in connections)
                connection.Dispose();
            Array.Sort(latencies);
            output.Write(parsed.GetValue(formatOption)!, new JsonObject
            {
                ["requests/s"] = Math.Round(requestCount / elapsed.TotalSeconds),
                ["median ms"] = ToRoundedMilliseconds(latencies[requestCount / 2]),
                ["99 % ms"] = ToRoundedMilliseconds(latencies[requestCount * 99L / 100]),
                ["slowest ms"] = ToRoundedMilliseconds(latencies[^1]),
            });
        });
        return command;
    }

    private static double ToRoundedMilliseconds(TimeSpan latency) => Math.Round(latency.TotalMilliseconds, 2);
}
