using System.Text;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Cli;

/// <summary>
/// The standard output and error streams. They bypass <see cref="Console"/> on a terminal, where it would first send keypad escape codes.
/// </summary>
internal static class StandardStreams
{
    public static TextWriter Output { get; } =
        OperatingSystem.IsWindows() ? Console.Out : CreateWriter(Console.IsOutputRedirected ? Console.OpenStandardOutput() : OpenDescriptor(1));

    public static TextWriter Errors { get; } =
        OperatingSystem.IsWindows() ? Console.Error : CreateWriter(Console.IsErrorRedirected ? Console.OpenStandardError() : OpenDescriptor(2));

    /// <summary>On Unix, returns an output whose writes throw <see cref="IOException"/> after a pipe has lost its reader.</summary>
    /// <remarks>The console's stream ignores that error. Files keep that stream, because a file stream does not move their shared offset.</remarks>
    public static TextWriter OpenOutputThatFailsOnClosedPipe() =>
        !OperatingSystem.IsWindows() && OpenDescriptor(1) is { CanSeek: false } pipe ? CreateWriter(pipe) : Output;

    private static FileStream OpenDescriptor(int descriptor) =>
        new(new SafeFileHandle(descriptor, ownsHandle: false), FileAccess.Write, bufferSize: 0);

    // The buffer holds a whole log line, so that the line reaches a pipe in one write.
    private static TextWriter CreateWriter(Stream stream) =>
        TextWriter.Synchronized(new StreamWriter(stream, new UTF8Encoding(false), bufferSize: 4096) { AutoFlush = true });
}
