using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Configuration;

namespace RaftKv.Samples.Orders;

/// <summary>Runs three replicas and a front end as local processes, and restarts any that dies, as an orchestrator would.</summary>
internal sealed class Launcher(IConfiguration configuration) : IDisposable
{
    private const int Replicas = 3;

    // The exit codes of a process that was killed, on Unix and on Windows.
    private static readonly int[] Killed = [128 + 9, -1];

    // A process that exits sooner than this has a problem that a restart will not fix.
    private static readonly TimeSpan LifeMin = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StopWaitLimit = TimeSpan.FromSeconds(15);

    private readonly CancellationTokenSource _stopping = new();

    public async Task<int> RunAsync()
    {
        string[] ports = (configuration["Ports"] ?? "5100,5101,5102,5103,7101,7102,7103,5201,5202,5203").Split(',');
        if (ports.Length != 1 + 3 * Replicas || !ports.All(static port => ushort.TryParse(port, CultureInfo.InvariantCulture, out _)))
        {
            await Console.Error.WriteLineAsync(
                "--Ports takes ten ports: one for the front end, and three each for the replicas' HTTP, their peer traffic and their etcd API.");
            return 2;
        }
        string folder = Path.GetFullPath(configuration["Data"] ?? Path.Combine(AppContext.BaseDirectory, "data"));
        using PosixSignalRegistration interrupted = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using PosixSignalRegistration ended = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);

        string peers = string.Join(',', ports.Skip(1 + Replicas).Take(Replicas).Select(static port => $"127.0.0.1:{port}"));
        string[] apiPorts = ports[^Replicas..];
        string endPoints = string.Join(',', apiPorts.Select(static port => $"127.0.0.1:{port}"));
        Task<int>[] all =
        [
            KeepAsync(
                "The front end", ports[0], $"--urls=http://127.0.0.1:{ports[0]}", $"--{FrontEnd.Replicas}={endPoints}",
                $"--ConsoleUrl=http://127.0.0.1:{ports[1]}/raftkv/"),
            .. Enumerable.Range(1, Replicas).Select(number => KeepAsync(
                $"Replica {number}", ports[number], $"--Port={ports[number]}", $"--ApiPort={apiPorts[number - 1]}", $"--RaftKv:Peers={peers}",
                $"--RaftKv:DataDirectory={Path.Combine(folder, $"replica-{number}")}")),
        ];
        await ReportAddressAsync(ports[0]);
        int[] codes = await Task.WhenAll(all);
        return codes.Max();
    }

    public void Dispose() => _stopping.Dispose();

    private void Stop(PosixSignalContext signal)
    {
        signal.Cancel = true;
        _stopping.Cancel();
    }

    private async Task ReportAddressAsync(string port)
    {
        using HttpClient client = new();
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(100));
        try
        {
            while (!await IsReadyAsync(client, new Uri($"http://127.0.0.1:{port}/ready")))
                await timer.WaitForNextTickAsync(_stopping.Token);
            Console.WriteLine($"The shop is open at http://127.0.0.1:{port}/ and its console at http://127.0.0.1:{port}/raftkv/. Ctrl+C closes it.");
        }
        catch (OperationCanceledException)
        {
            // The launcher was stopped before the shop was ready.
        }
    }

    private async Task<bool> IsReadyAsync(HttpClient client, Uri address)
    {
        try
        {
            using HttpResponseMessage response = await client.GetAsync(address, _stopping.Token);
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    private async Task<int> KeepAsync(string name, string port, params string[] settings)
    {
        while (true)
        {
            long start = Stopwatch.GetTimestamp();
            using Process process = Start(settings);
            Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{name} is process {process.Id}, port {port}."));
            try
            {
                await process.WaitForExitAsync(_stopping.Token);
            }
            catch (OperationCanceledException)
            {
                return await StopAsync(process);
            }
            if (Stopwatch.GetElapsedTime(start) < LifeMin && !Killed.Contains(process.ExitCode))
            {
                await Console.Error.WriteLineAsync($"{name} exited immediately with exit code {process.ExitCode}. All processes are stopped.");
                await _stopping.CancelAsync();
                return 1;
            }
            Console.WriteLine($"{name} died and is started again.");
        }
    }

    private static Process Start(string[] settings)
    {
        // The child reads its standard input only to detect that the launcher has exited or was killed.
        ProcessStartInfo start = new(Environment.ProcessPath!) { RedirectStandardInput = true };
        if (Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet")
            start.ArgumentList.Add(Path.Combine(AppContext.BaseDirectory, "Orders.dll"));
        foreach (string setting in settings)
            start.ArgumentList.Add(setting);
        start.ArgumentList.Add("--StopsWithInput=true");
        return Process.Start(start)!;
    }

    private static async Task<int> StopAsync(Process process)
    {
        process.StandardInput.Close();
        using CancellationTokenSource timeout = new(StopWaitLimit);
        try
        {
            await process.WaitForExitAsync(timeout.Token);
            return 0;
        }
        catch (OperationCanceledException)
        {
            process.Kill();
            return 1;
        }
    }
}
