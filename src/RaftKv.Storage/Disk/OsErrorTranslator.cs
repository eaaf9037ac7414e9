namespace RaftKv.Storage.Disk;

/// <summary>Translates .NET's I/O exceptions into storage exceptions.</summary>
internal static class OsErrorTranslator
{
    private const int WindowsDiskFull = unchecked((int)0x80070070);
    private const int WindowsHandleDiskFull = unchecked((int)0x80070027);
    private const int WindowsQuotaExceeded = unchecked((int)0x8007050F);
    private const int WindowsSharingViolation = unchecked((int)0x80070020);

    public static bool IsSystemError(Exception error) =>
        error is IOException or UnauthorizedAccessException or ObjectDisposedException or NotSupportedException || IsFileTooLarge(error);

    public static bool IsSharingViolation(Exception error) => error is IOException && error.HResult == WindowsSharingViolation;

    /// <summary>Whether an error means a full device, an exceeded quota or an exceeded file size limit.</summary>
    public static bool IsOutOfSpace(Exception error) => IsFileTooLarge(error) || (OperatingSystem.IsWindows()
        ? error.HResult is WindowsDiskFull or WindowsHandleDiskFull or WindowsQuotaExceeded
        : LibC.IsOutOfSpace(error.HResult));

    public static StorageException Translate(string context, Exception error)
    {
        if (IsFileTooLarge(error))
            return new StorageFullException($"{context}: the file would exceed the system's maximum file size.", error);
        return IsOutOfSpace(error)
            ? new StorageFullException($"{context}: no space is left on the device: {error.Message}", error)
            : new StorageIoException($"{context}: {error.Message}", error);
    }

    // Whether an exception is .NET's form of EFBIG: the file would exceed ulimit -f or the file system's maximum. The parameter name differs on
    // Windows.
    private static bool IsFileTooLarge(Exception error) => error is ArgumentOutOfRangeException { ParamName: "value" or "length" };
}
