using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json.Nodes;

namespace RaftKv.WebConsole.Tests;

/// <summary>The sample samples/Orders as a process: all of it, or one replica.</summary>
internal sealed class ShopProcess : IDisposable
{
    /// <summary>The collection of tests that start so many processes that they run one after the other.</summary>
    public const string Alone = "Processes";

    private readonly Process _process;
    private readonly ConcurrentQueue<string> _lines = new();

    private ShopProcess(Process process)
    {
        _process = process;
        process.OutputDataReceived += (_, line) => Keep(line.Data);
        process.ErrorDataReceived += (_, line) => Keep(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    /// <summary>What it has printed.</summary>
    public IReadOnlyCollection<string> Lines => _lines;

    public static ShopProcess Start(params string[] settings)
    {
        ProcessStartInfo start = new("dotnet", [Path.Combine(AppContext.BaseDirectory, "Orders.dll"), .. settings])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        return new ShopProcess(Process.Start(start)!);
    }

    /// <summary>As <c>kill -9</c>.</summary>
    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    /// <summary>Lets a replica that was started with <c>--StopsWithInput</c> stop in good order; returns its exit code.</summary>
    public async Task<int> StopAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync().WaitAsync(Until.WaitLimit);
        return _process.ExitCode;
    }

    /// <summary>Waits until a replica takes requests.</summary>
    public static Task ReadyAsync(HttpClient client, int port) =>
        Until.True(() => IsReadyAsync(client, port), $"the replica at port {port} is ready");

    public static async Task<bool> IsReadyAsync(HttpClient client, int port)
    {
        try
        {
            using HttpResponseMessage response = await client.GetAsync(new Uri($"http://127.0.0.1:{port}/ready"));
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    /// <summary>Orders as customers do: with the same id until there is an answer, from whichever replica has one.</summary>
    public static Task OrderAsync(HttpClient client, IReadOnlyList<int> ports, string id)
    {
        int tries = 0;
        return Until.True(
            async () =>
            {
                try
                {
                    Uri address = new($"http://127.0.0.1:{ports[tries++ % ports.Count]}/orders");
                    using HttpResponseMessage response = await client.PostAsJsonAsync(address, new { id, item = "tea", quantity = 1 });
                    return response.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            $"the order {id} is taken");
    }

    /// <summary>What the shop shows; null while it cannot tell.</summary>
    public static async Task<JsonNode?> ShowAsync(HttpClient client, int port)
    {
        using HttpResponseMessage response = await client.GetAsync(new Uri($"http://127.0.0.1:{port}/shop"));
        return response.IsSuccessStatusCode ? await response.Content.ReadFromJsonAsync<JsonNode>() : null;
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            _process.Kill(entireProcessTree: true);
            _process.WaitForExit();
        }
        _process.Dispose();
    }

    private void Keep(string? line)
    {
        if (line is not null)
            _lines.Enqueue(line);
    }
}
