/* The interface of the devices in devices.ts. */
enum device_state { IDLE = 0, BUSY = 1 };

/* Every member has an arm, so an undefined value has none. */
union device_job switch (device_state state) {
  case IDLE: void;
  case BUSY: int percent;
};

struct device_status {
  bool is_on;
  device_state state;
  string name<>;
  device_job job;
};

program DEVICE {
  version DEVICE_V1 {
    device_status QUERY(void) = 1;
  } = 1;
} = 0x20000d01;
