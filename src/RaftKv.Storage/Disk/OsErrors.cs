namespace RaftKv.Storage.Disk;

/// <summary>Translates .NET's I/O exceptions into storage exceptions.</summary>
internal static class OsErrors
{
    private const int WindowsDiskFull = unchecked((int)0x80070070);
    private const int WindowsHandleDiskFull = unchecked((int)0x80070027);
    private const int WindowsQuotaExceeded = unchecked((int)0x8007050F);
    private const int WindowsSharingViolation = unchecked((int)0x80070020);

    public static bool IsFromTheSystem(Exception error) =>
        error is IOException or UnauthorizedAccessException or ObjectDisposedException or NotSupportedException || IsTooLong(error);

    public static bool IsSharingViolation(Exception error) => error is IOException && error.HResult == WindowsSharingViolation;

    /// <summary>Whether an error means a full device, an exceeded quota or an exceeded file size limit.</summary>
    public static bool IsNoRoom(Exception error) => IsTooLong(error) || (OperatingSystem.IsWindows()
        ? error.HResult is WindowsDiskFull or WindowsHandleDiskFull or WindowsQuotaExceeded
        : LibC.IsNoRoom(error.HResult));

    public static StorageException Translate(string what, Exception error)
    {
        if (IsTooLong(error))
            return new StorageFullException($"{what}: the file would exceed the system's maximum file size.", error);
        return IsNoRoom(error)
            ? new StorageFullException($"{what}: no space is left on the device: {error.Message}", error)
            : new StorageIoException($"{what}: {error.Message}", error);
    }

    // Whether an exception is .NET's form of EFBIG: the file would exceed ulimit -f or the file system's maximum. The parameter name differs on
    // Windows.
    private static bool IsTooLong(Exception error) => error is ArgumentOutOfRangeException { ParamName: "value" or "length" };
}
