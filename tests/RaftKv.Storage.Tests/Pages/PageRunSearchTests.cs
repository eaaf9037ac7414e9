using RaftKv.Storage.Pages;

namespace RaftKv.Storage.Tests.Pages;

/// <summary>Source: <see cref="PageBitmap.TakeContiguous"/>, which remembers where it has searched.</summary>
public class PageRunSearchTests
{
    [Fact]
    public void The_lowest_free_run_is_found_after_any_frees_and_allocations()
    {
        Random random = new(1);
        PageBitmap free = new(700);
        for (int step = 0; step < 20_000; step++)
        {
            uint length = (uint)(1 + random.Next(random.Next(8) == 0 ? 100 : 9));
            uint at = (uint)random.Next(1, 800);
            if (random.Next(2) == 0)
            {
                for (uint page = at; page < Math.Min(at + length, free.PageCount) && !free[page]; page++)
                    free.Set(page);
                continue;
            }
            uint lowest = 0;
            for (uint page = 1, run = 0; page < at && lowest == 0; page++)
                lowest = (run = free[page] ? run + 1 : 0) == length ? page + 1 - length : 0;
            Assert.Equal(lowest, free.TakeContiguous(length, beforePage: at));
        }
    }
}
