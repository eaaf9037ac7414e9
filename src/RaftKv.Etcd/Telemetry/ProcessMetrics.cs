using System.Diagnostics;
using System.Globalization;
using Prometheus;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The process's resource usage, under the standard Prometheus names.</summary>
internal static class ProcessMetrics
{
    private const string ProcFdPath = "/proc/self/fd";
    private const string ProcLimitsPath = "/proc/self/limits";

    public static void Register(MetricFactory factory, CollectorRegistry registry)
    {
        Gauge residentBytes = factory.CreateGauge("process_resident_memory_bytes", "Resident memory size in bytes.");
        Gauge @virtual = factory.CreateGauge("process_virtual_memory_bytes", "Virtual memory size in bytes.");
        Counter cpuSeconds = factory.CreateCounter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.");
        Gauge startTime = factory.CreateGauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.");
        Gauge openFiles = factory.CreateGauge("process_open_fds", "Number of open file descriptors.");
        Gauge openFilesMax = factory.CreateGauge("process_max_fds", "Maximum number of open file descriptors.");
        Gauge usedDescriptors = factory.CreateGauge("os_fd_used", "Open file descriptors.");
        Gauge descriptorLimit = factory.CreateGauge("os_fd_limit", "The maximum number of open file descriptors.");
        registry.AddBeforeCollectCallback(() =>
        {
            using Process currentProcess = Process.GetCurrentProcess();
            residentBytes.Set(currentProcess.WorkingSet64);
            @virtual.Set(currentProcess.VirtualMemorySize64);
            cpuSeconds.IncTo(currentProcess.TotalProcessorTime.TotalSeconds);
            startTime.Set(new DateTimeOffset(currentProcess.StartTime).ToUnixTimeMilliseconds() / 1000.0);
            if (!Directory.Exists(ProcFdPath))
                return;
            int openFileCount = Directory.EnumerateFileSystemEntries(ProcFdPath).Count();
            openFiles.Set(openFileCount);
            usedDescriptors.Set(openFileCount);
            openFilesMax.Set(ReadOpenFileLimit());
            descriptorLimit.Set(ReadOpenFileLimit());
        });
    }

    private static double ReadOpenFileLimit()
    {
        string? line = File.ReadLines(ProcLimitsPath).FirstOrDefault(limit => limit.StartsWith("Max open files", StringComparison.Ordinal));
        string? softLimit = line?.Split(' ', StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(3);
        return double.TryParse(softLimit, CultureInfo.InvariantCulture, out double fileLimit) ? fileLimit : 0;
    }
}
