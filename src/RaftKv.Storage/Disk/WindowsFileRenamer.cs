using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Storage.Disk;

/// <summary>
/// Renames a file over an open file, as Unix does, because a backup or another member may be reading the target. <c>MoveFileEx</c>, which .NET uses,
/// refuses to do that. <c>FILE_RENAME_POSIX_SEMANTICS</c> allows it on NTFS since Windows 10 version 1607 and Windows Server 2016.
/// </summary>
internal static partial class WindowsFileRenamer
{
    private const uint DeleteAccess = 0x00010000;
    private const uint SynchronizeAccess = 0x00100000;
    private const int FileRenameInfoEx = 22;
    private const uint ReplaceIfExists = 1;
    private const uint PosixSemantics = 2;

    // Field offsets in FILE_RENAME_INFO, for 64-bit processes.
    private const int NameLengthOffset = 16;
    private const int NameOffset = 20;

    /// <summary>Renames a file. Returns false, and does nothing, if the file system does not support POSIX renames.</summary>
    /// <param name="from">The file, with its full path.</param>
    /// <param name="to">The new name, with its full path.</param>
    /// <exception cref="IOException">The system refused.</exception>
    [SupportedOSPlatform("windows")]
    public static bool TryReplace(string from, string to)
    {
        using SafeFileHandle file = WindowsFiles.OpenShared(from, DeleteAccess | SynchronizeAccess, flags: 0);
        if (file.IsInvalid)
            throw CreateException(Marshal.GetLastPInvokeError());
        byte[] renameInfo = BuildRenameInfo(WindowsFiles.ToExtendedPath(to));
        if (SetFileInformation(file, FileRenameInfoEx, renameInfo, renameInfo.Length) != 0)
            return true;
        int error = Marshal.GetLastPInvokeError();
        return WindowsFiles.IsUnsupported(error) ? false : throw CreateException(error);
    }

    /// <summary>Builds the FILE_RENAME_INFO structure.</summary>
    /// <param name="to">The new name, with its full path.</param>
    internal static byte[] BuildRenameInfo(string to)
    {
        int nameBytes = Encoding.Unicode.GetByteCount(to);
        byte[] renameInfo = new byte[NameOffset + nameBytes + sizeof(char) + sizeof(ushort)];
        BinaryPrimitives.WriteUInt32LittleEndian(renameInfo, ReplaceIfExists | PosixSemantics);
        BinaryPrimitives.WriteInt32LittleEndian(renameInfo.AsSpan(NameLengthOffset), nameBytes);
        Encoding.Unicode.GetBytes(to, renameInfo.AsSpan(NameOffset));
        return renameInfo;
    }

    private static IOException CreateException(int error) =>
        new(Marshal.GetPInvokeErrorMessage(error), unchecked((int)0x80070000) | error);

    [LibraryImport("kernel32", EntryPoint = "SetFileInformationByHandle", SetLastError = true)]
    private static partial int SetFileInformation(SafeFileHandle file, int kind, byte[] information, int length);
}
