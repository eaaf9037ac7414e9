using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>
/// Large values of a batch that wait to be written. Those in consecutive pages are written together, which costs the operating system a quarter
/// of what single pages do. They cannot be read before <see cref="Write"/>. Owned by the writer.
/// </summary>
internal sealed class PendingRuns(PageFile file)
{
    private const int BytesMax = 64 << 10;

    private byte[] _bytes = [];
    private uint _firstPage;
    private int _length;

    /// <summary>Forgets what a batch that was dropped has left.</summary>
    public void Clear() => _length = 0;

    /// <summary>Gives a value its pages.</summary>
    public RunReference Add(TreeTransaction transaction, ReadOnlySpan<byte> value)
    {
        if (value.Length > BytesMax / 2)
            return transaction.WriteRun(value);
        RunReference run = transaction.TakeRun(value);
        int padded = (int)run.PageCount(file.PageSizeBytes) * file.PageSizeBytes;
        if (file.OffsetOf(run.Page) != file.OffsetOf(_firstPage) + _length || _length + padded > BytesMax)
        {
            Write();
            _firstPage = run.Page;
        }
        Span<byte> pages = Scratch.Reserve(ref _bytes, BytesMax).AsSpan(_length, padded);
        value.CopyTo(pages);
        pages[value.Length..].Clear();
        _length += padded;
        return run;
    }

    /// <summary>Writes those that wait.</summary>
    public void Write()
    {
        if (_length > 0)
            file.Write(_firstPage, _bytes.AsSpan(0, _length));
        Clear();
    }
}
