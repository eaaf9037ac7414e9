using System.Diagnostics;
using System.Globalization;
using Prometheus;

namespace RaftKv.Etcd.Telemetry;

/// <summary>The process's resource usage, under the standard Prometheus names.</summary>
internal static class ProcessMetrics
{
    private const string OwnFiles = "/proc/self/fd";
    private const string OwnLimits = "/proc/self/limits";

    public static void Add(MetricFactory families, CollectorRegistry registry)
    {
        Gauge resident = families.CreateGauge("process_resident_memory_bytes", "Resident memory size in bytes.");
        Gauge @virtual = families.CreateGauge("process_virtual_memory_bytes", "Virtual memory size in bytes.");
        Counter processor = families.CreateCounter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.");
        Gauge start = families.CreateGauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.");
        Gauge files = families.CreateGauge("process_open_fds", "Number of open file descriptors.");
        Gauge filesMax = families.CreateGauge("process_max_fds", "Maximum number of open file descriptors.");
        Gauge used = families.CreateGauge("os_fd_used", "Open file descriptors.");
        Gauge limit = families.CreateGauge("os_fd_limit", "The maximum number of open file descriptors.");
        registry.AddBeforeCollectCallback(() =>
        {
            using Process self = Process.GetCurrentProcess();
            resident.Set(self.WorkingSet64);
            @virtual.Set(self.VirtualMemorySize64);
            processor.IncTo(self.TotalProcessorTime.TotalSeconds);
            start.Set(new DateTimeOffset(self.StartTime).ToUnixTimeMilliseconds() / 1000.0);
            if (!Directory.Exists(OwnFiles))
                return;
            int open = Directory.EnumerateFileSystemEntries(OwnFiles).Count();
            files.Set(open);
            used.Set(open);
            filesMax.Set(FilesMax());
            limit.Set(FilesMax());
        });
    }

    private static double FilesMax()
    {
        string? line = File.ReadLines(OwnLimits).FirstOrDefault(limit => limit.StartsWith("Max open files", StringComparison.Ordinal));
        string? soft = line?.Split(' ', StringSplitOptions.RemoveEmptyEntries).ElementAtOrDefault(3);
        return double.TryParse(soft, CultureInfo.InvariantCulture, out double files) ? files : 0;
    }
}
