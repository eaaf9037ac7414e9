using System.Numerics;

namespace RaftKv.Storage.Pages;

/// <summary>
/// One bit per page number; set means free. The lowest free page is taken first: so what was made and left behind between two checkpoints is
/// filled again, and what a checkpoint writes lies together.
/// </summary>
internal sealed class PageBitmap
{
    private const uint RunLengthsKnown = 64;

    private ulong[] _words;
    private uint _lowest;      // no page below is set
    private uint[]? _lowestRuns;                // by length: as of the last search, no such run of set pages begins below
    private uint _lowestSet = uint.MaxValue;    // since that search

    public PageBitmap(uint pageCount)
    {
        _words = new ulong[(pageCount + 63) / 64];
        PageCount = pageCount;
    }

    private PageBitmap(PageBitmap other)
    {
        _words = (ulong[])other._words.Clone();
        PageCount = other.PageCount;
        Count = other.Count;
    }

    /// <summary>Page numbers below this are covered.</summary>
    public uint PageCount { get; private set; }

    /// <summary>How many bits are set.</summary>
    public uint Count { get; private set; }

    public bool this[uint page] => page < PageCount && (_words[page >> 6] & (1UL << (int)(page & 63))) != 0;

    public PageBitmap Copy() => new(this);

    public void Grow(uint pageCount)
    {
        PageCount = Math.Max(PageCount, pageCount);
        if ((PageCount + 63) / 64 > _words.Length)
            Array.Resize(ref _words, Math.Max((int)((PageCount + 63) / 64), _words.Length * 2));
    }

    /// <summary>Drops the pages from <paramref name="pageCount"/> on, which must all be free.</summary>
    public void Truncate(uint pageCount)
    {
        for (uint page = pageCount; page < PageCount; page++)
            Clear(page);
        PageCount = pageCount;
        _lowest = Math.Min(_lowest, pageCount);
    }

    public void Set(uint page)
    {
        Invariant.Check(page < PageCount && !this[page]);
        _words[page >> 6] |= 1UL << (int)(page & 63);
        _lowest = Math.Min(_lowest, page);
        _lowestSet = Math.Min(_lowestSet, page);
        Count++;
    }

    public void Clear(uint page)
    {
        Invariant.Check(this[page]);
        _words[page >> 6] &= ~(1UL << (int)(page & 63));
        Count--;
    }

    /// <summary>Where the run ends that a page begins: the first page behind it that is not as it is, or the page count.</summary>
    public uint EndOfRun(uint page)
    {
        ulong same = this[page] ? ulong.MaxValue : 0;
        uint words = (PageCount + 63) / 64;
        uint word = page >> 6;
        ulong others = (_words[word] ^ same) & (ulong.MaxValue << (int)(page & 63));
        while (others == 0 && ++word < words)
            others = _words[word] ^ same;
        return others == 0 ? PageCount : Math.Min(PageCount, word * 64 + (uint)BitOperations.TrailingZeroCount(others));
    }

    /// <summary>Takes the lowest set page; 0 when none is.</summary>
    public uint TakeOne()
    {
        if (Count == 0)
            return 0;
        uint words = (PageCount + 63) / 64;
        for (uint word = _lowest >> 6; word < words; word++)
        {
            if (_words[word] == 0)
                continue;
            _lowest = word * 64 + (uint)BitOperations.TrailingZeroCount(_words[word]);
            Clear(_lowest);
            return _lowest;
        }
        throw new InvariantViolationException("the bitmap's count and its bits agree");
    }

    /// <summary>
    /// Takes the lowest <paramref name="length"/> set pages that follow each other and end before a page; 0 when there are none.
    /// </summary>
    public uint TakeRun(uint length, uint before)
    {
        if (Count < length)
            return 0;
        uint end = Math.Min(before, PageCount);
        uint start = FindRun(length, end);
        if ((long)start + length > end)
            return 0;
        for (uint page = start; page < start + length; page++)
            Clear(page);
        return start;
    }

    // Goes on where the last search for that length ended, or each large value would cost a walk over all gaps of the file.
    private uint FindRun(uint length, uint end)
    {
        _lowestRuns ??= new uint[RunLengthsKnown + 1];
        for (uint known = 1; _lowestSet != uint.MaxValue && known <= RunLengthsKnown; known++)
            _lowestRuns[known] = Math.Min(_lowestRuns[known], _lowestSet - Math.Min(_lowestSet, known));
        _lowestSet = uint.MaxValue;
        uint page = _lowestRuns[Math.Min(length, RunLengthsKnown)];
        while (page < end)
        {
            uint next = EndOfRun(page);
            if (this[page] && next - page >= length)
                break;
            page = next;
        }
        if (length <= RunLengthsKnown)
            _lowestRuns[length] = page;
        return page;
    }
}
