using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Trees;

/// <summary>Reads a cell's value, which is either inline or in an overflow run.</summary>
internal static class TreeValue
{
    public static int Length(ReadOnlySpan<byte> value, bool isRun)
        => isRun ? checked((int)RunReference.FromEnd(value).Length) : value.Length;

    public static void Copy(PageFile file, ReadOnlySpan<byte> value, bool isRun, Span<byte> destination)
    {
        if (!isRun)
        {
            value.CopyTo(destination);
            return;
        }
        RunReference run = RunReference.FromEnd(value);
        file.Read(run.Page, run.Checksum, destination[..(int)run.Length]);
    }
}
