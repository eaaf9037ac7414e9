using System.Text;
using Microsoft.Win32.SafeHandles;

namespace RaftKv.Cli;

/// <summary>
/// The standard output and error streams. They bypass <see cref="Console"/> on a terminal, where it would first send keypad escape codes.
/// </summary>
internal static class StandardStreams
{
    public static TextWriter Output { get; } =
        OperatingSystem.IsWindows() ? Console.Out : CreateWriter(Console.IsOutputRedirected ? Console.OpenStandardOutput() : OpenTerminal(1));

    public static TextWriter Errors { get; } =
        OperatingSystem.IsWindows() ? Console.Error : CreateWriter(Console.IsErrorRedirected ? Console.OpenStandardError() : OpenTerminal(2));

    private static FileStream OpenTerminal(int descriptor) => new(new SafeFileHandle(descriptor, ownsHandle: false), FileAccess.Write, bufferSize: 0);

    // The buffer holds a whole log line, so that the line reaches a pipe in one write.
    private static TextWriter CreateWriter(Stream stream) =>
        TextWriter.Synchronized(new StreamWriter(stream, new UTF8Encoding(false), bufferSize: 4096) { AutoFlush = true });
}
