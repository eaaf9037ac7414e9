using RaftKv.Raft;
using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Compares the search for free pages with a sorted set.</summary>
public class PageBitmapTests
{
    [Fact]
    public void The_lowest_free_page_is_found_in_a_sparse_bitmap_that_grows_and_is_copied()
    {
        SplittableRandom random = new(1);
        PageBitmap bitmap = new(2);
        SortedSet<uint> free = [];
        for (int step = 0; step < 5000; step++)
        {
            bitmap.Grow(bitmap.PageCount + (uint)random.Next(20));
            uint page = 1 + (uint)random.Next((int)bitmap.PageCount - 1);
            if (free.Add(page))
                bitmap.Set(page);
            if (random.Chance(0.01))
                bitmap = bitmap.Copy();
            for (int count = random.Next(3); count > 0; count--)
            {
                Assert.Equal(free.Min, bitmap.TakeLowestPage());
                free.Remove(free.Min);
            }
        }
    }
}
