import java.util.Random;

/** Random values of the types of gauntlet.x. */
final class Values {
    private static final int[] COLORS = {
        gauntlet_color.GAUNTLET_RED, gauntlet_color.GAUNTLET_GREEN, gauntlet_color.GAUNTLET_BLUE,
    };
    private static final int[] EDGES = {0, 1, -1, Integer.MIN_VALUE, Integer.MAX_VALUE};

    private Values() { }

    static gauntlet_everything everything(Random random) {
        gauntlet_everything value = new gauntlet_everything();
        value.scalars = scalars(random);
        value.bytes = bytes(random);
        value.arrays = arrays(random);
        value.choice = choice(random);
        value.flag = flag(random);
        value.entries = entries(random, random.nextInt(6));
        value.tree = tree(random, 4);
        return value;
    }

    private static int integer(Random random) {
        return random.nextBoolean() ? random.nextInt() : EDGES[random.nextInt(EDGES.length)];
    }

    private static gauntlet_scalars scalars(Random random) {
        gauntlet_scalars value = new gauntlet_scalars();
        value.i = integer(random);
        value.u = integer(random);
        value.h = random.nextBoolean() ? random.nextLong() : Long.MIN_VALUE;
        value.uh = random.nextBoolean() ? random.nextLong() : -1;
        value.f = (float) random.nextGaussian();
        value.d = random.nextBoolean() ? random.nextGaussian() : Double.MIN_VALUE;
        value.b = random.nextBoolean();
        value.color = COLORS[random.nextInt(COLORS.length)];
        return value;
    }

    private static gauntlet_bytes bytes(Random random) {
        gauntlet_bytes value = new gauntlet_bytes();
        value.fixed = new byte[3];
        random.nextBytes(value.fixed);
        value.data = new byte[random.nextInt(gauntlet.GAUNTLET_DATA_MAX + 1)];
        random.nextBytes(value.data);
        value.name = text(random);
        return value;
    }

    private static gauntlet_arrays arrays(Random random) {
        gauntlet_arrays value = new gauntlet_arrays();
        value.pair = new int[] {integer(random), integer(random)};
        value.words = new int[random.nextInt(gauntlet.GAUNTLET_WORDS_MAX + 1)];
        for (int i = 0; i < value.words.length; i++) {
            value.words[i] = integer(random);
        }
        value.items = new gauntlet_bytes[random.nextInt(3)];
        for (int i = 0; i < value.items.length; i++) {
            value.items[i] = bytes(random);
        }
        return value;
    }

    private static gauntlet_choice choice(Random random) {
        gauntlet_choice value = new gauntlet_choice();
        value.color = COLORS[random.nextInt(COLORS.length)];
        value.number = integer(random);
        value.text = text(random);
        return value;
    }

    private static gauntlet_flag flag(Random random) {
        gauntlet_flag value = new gauntlet_flag();
        value.on = random.nextBoolean();
        value.since = random.nextLong();
        return value;
    }

    private static gauntlet_entry entries(Random random, int count) {
        if (count == 0) {
            return null;
        }
        gauntlet_entry value = new gauntlet_entry();
        value.id = integer(random);
        value.next = entries(random, count - 1);
        return value;
    }

    private static gauntlet_tree tree(Random random, int depth) {
        if (depth == 0 || random.nextInt(4) == 0) {
            return null;
        }
        gauntlet_tree value = new gauntlet_tree();
        value.value = integer(random);
        value.left = tree(random, depth - 1);
        value.right = tree(random, depth - 1);
        return value;
    }

    /** At most sixteen bytes of UTF-8. */
    private static String text(Random random) {
        String[] parts = {"a", "Z", "é", "→", " ", "0"};
        StringBuilder text = new StringBuilder();
        for (int i = random.nextInt(6); i > 0; i--) {
            text.append(parts[random.nextInt(parts.length)]);
        }
        return text.toString();
    }
}
