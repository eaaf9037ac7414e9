using System.Net;
using RaftKv.Node;
using RaftKv.Node.Start;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Hosting.Setup;

/// <summary>Reserves one of the default data directories for a store, when several instances share a machine and a working directory.</summary>
/// <remarks>
/// The store locks its directory only when it opens, so two instances that start together could choose the same one. The reservation therefore takes
/// its own lock, in the folder <c>.slots</c> next to the directories.
/// </remarks>
internal sealed class DataDirectoryReservation(string path, IStorageDirectory? lockDirectory, IDisposable? reservationLock) : IDisposable
{
    public string Path => path;

    /// <summary>
    /// Returns the number of default directories to choose from. It is the number of peers if all are loopback addresses and no directory is
    /// configured, and otherwise 0.
    /// </summary>
    public static int CountDefaultDirectories(RaftKvOptions options)
    {
        string[] peers = (options.Peers ?? "").Split([',', ';'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return options is { DataDirectory: null, Storage: null } && peers.All(IsLoopback) ? peers.Length : 0;
    }

    /// <summary>Reserves the first free directory of <c>name-1</c>, <c>name-2</c> and so on. Returns null if all are in use.</summary>
    /// <param name="firstPath">The default directory, whose name ends with <c>-1</c>.</param>
    /// <param name="count">The number of directories to try.</param>
    /// <param name="mayCreate">Whether to try directories that do not exist.</param>
    public static DataDirectoryReservation? ReserveFirstFree(string firstPath, int count, bool mayCreate) => Enumerable.Range(1, count)
        .Select(number => $"{firstPath[..firstPath.LastIndexOf('-')]}-{number}").Where(path => mayCreate || Directory.Exists(path))
        .Select(TryReserve).FirstOrDefault(static reservation => reservation is not null);

    public void Dispose()
    {
        reservationLock?.Dispose();
        lockDirectory?.Dispose();
    }

    private static DataDirectoryReservation? TryReserve(string path)
    {
        (IStorageDirectory? lockDirectory, IDisposable? reservationLock) = (null, null);
        try
        {
            using IStorageDirectory slots = OsDirectory.Open(System.IO.Path.Combine(System.IO.Path.GetDirectoryName(path)!, ".slots"));
            lockDirectory = slots.OpenDirectory(System.IO.Path.GetFileName(path));
            reservationLock = lockDirectory.Lock();
            // Only the holder of the first slot writes the file, because instances may start together.
            if (path.EndsWith("-1", StringComparison.Ordinal))
                GitIgnoreFile.Create(slots);

            // Check the directory's own lock too, because an earlier release or a tool uses a directory without reserving its slot.
            using IStorageDirectory dataDirectory = OsDirectory.Open(path);
            dataDirectory.Lock().Dispose();
            return new DataDirectoryReservation(path, lockDirectory, reservationLock);
        }
        catch (StorageException e)
        {
            reservationLock?.Dispose();
            lockDirectory?.Dispose();

            // Do not skip an unusable directory, because it may hold data. The store then reports why it cannot open the directory.
            return e is StorageLockedException ? null : new DataDirectoryReservation(path, null, null);
        }
    }

    private static bool IsLoopback(string entry) => MemberEndPoint.TryParse(entry, out EndPoint? address) && address switch
    {
        IPEndPoint ip => IPAddress.IsLoopback(ip.Address),
        _ => ((DnsEndPoint)address).Host.Equals("localhost", StringComparison.OrdinalIgnoreCase),
    };
}
